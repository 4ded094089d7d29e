// @group processes
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import { thisPlatform } from "../../src/platform/this-platform.ts";
import { dialLocal, dialSocket } from "../../src/wire/rpc/client/dial-socket.ts";
import { freePort } from "../../tools/harness/index.ts";

/** Collects the chunks without copying, and joins them only at the end. */
async function receivedOf(sent: Buffer): Promise<Buffer> {
  const port = await freePort();
  const server = createServer((socket) => socket.end(sent));
  onTestFinished(() => void server.close());
  await once(server.listen(port, "127.0.0.1"), "listening");
  const { socket, readyEvent } = dialSocket(`127.0.0.1:${port}`, undefined);
  const chunks: Buffer[] = [];
  socket.once(readyEvent, () => socket.on("data", (chunk: Buffer) => chunks.push(chunk)));
  await once(socket, "close");
  expect(socket.bytesRead).toBe(sent.length);
  return Buffer.concat(chunks);
}

it("delivers every byte in chunks that later reads do not overwrite", async () => {
  const sent = [1, 300, 5_000, 3_000_000].map((bytes) => randomBytes(bytes));
  const received = await Promise.all(sent.map(receivedOf));
  expect(received.map((bytes, at) => bytes.equals(sent[at]!))).toEqual([true, true, true, true]);
});

it("reads a local socket on a platform that ignores onread", async () => {
  const port = await freePort();
  const server = createServer((socket) => socket.end("hello"));
  onTestFinished(() => void server.close());
  await once(server.listen(port, "127.0.0.1"), "listening");
  const spy = vi.spyOn(thisPlatform(), "net", "get");
  onTestFinished(() => spy.mockRestore());
  spy.mockReturnValue({ connect: () => connect(port, "127.0.0.1"), createServer });
  const reads: string[] = [];
  const onRead = (count: number, bytes: Uint8Array) =>
    reads.push(Buffer.from(bytes.subarray(0, count)).toString()) > 0;
  await once(dialLocal("anywhere", onRead), "close");
  expect(reads.join("")).toBe("hello");
});
