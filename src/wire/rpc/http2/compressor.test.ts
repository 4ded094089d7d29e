import { randomBytes } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { Compressor } from "./compressor.ts";

const text = (bytes: number) => Buffer.alloc(bytes, "word ");

/** Sends the messages, and returns for each whether it was compressed. Checks their contents and order. */
async function sendAll(messages: readonly Buffer[], { bytesMax = 1e6, mayCompress = true } = {}) {
  const sent: { message: Uint8Array; isCompressed: boolean }[] = [];
  const stream = {
    guard: (work) => work(),
    send([message], taken) {
      sent.push({ message, isCompressed: false });
      taken();
    },
    sendBody(body: Buffer, taken) {
      expect([body[0], body.readUInt32BE(1)]).toEqual([1, body.length - 5]);
      sent.push({ message: gunzipSync(body.subarray(5)), isCompressed: true });
      taken();
    },
  };
  const compressor = new Compressor(stream, String(bytesMax));
  const send = (one: Buffer) =>
    new Promise<void>((taken) => compressor.send(one, taken, mayCompress));
  await Promise.all(messages.map(send));
  expect(sent.map(({ message }, at) => messages[at]!.equals(message))).not.toContain(false);
  return sent.map(({ isCompressed }) => isCompressed);
}

it("compresses long messages, and keeps short ones behind them", async () => {
  const messages = [text(10), text(100_000), text(20), text(50_000), text(30)];
  expect(await sendAll(messages)).toEqual([false, true, false, true, false]);
});

it("sends a message as it is if that is asked for, if it does not shrink, or if the peer could not take it", async () => {
  expect(await sendAll([text(100_000)], { mayCompress: false })).toEqual([false]);
  expect(await sendAll([randomBytes(100_000)])).toEqual([false]);
  expect(await sendAll([text(50_001), text(50_000)], { bytesMax: 50_000 })).toEqual([false, true]);
});
