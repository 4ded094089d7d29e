import { expect, it } from "vitest";
import { maskedFrame } from "../../../../../test/server/web-socket-frame.ts";
import { encodeFrame, FrameDecoder, OPCODE } from "./web-socket-frames.ts";

function decode(bytes: Buffer, chunkBytes: number): string {
  let log = "";
  const decoder = new FrameDecoder({
    data: (part, endsMessage) => {
      log += `${part}${endsMessage ? "|" : ""}`;
    },
    control: (opcode, payload) => {
      log += `<${opcode} ${payload}>`;
    },
    violated: (reason) => {
      log += `!${reason}`;
    },
  });
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    decoder.push(bytes.subarray(at, at + chunkBytes));
  }
  return log;
}

it.each([1, 3, 100_000])("decodes frames that arrive %i bytes at a time", (chunkBytes) => {
  const [medium, long] = ["m".repeat(126), "l".repeat(65_536)];
  const frames = [
    maskedFrame(OPCODE.text, "frag", false),
    maskedFrame(OPCODE.ping, "ping"),
    maskedFrame(OPCODE.continuation, "ment"),
    ...[medium, long, ""].map((text) => maskedFrame(OPCODE.binary, text)),
  ];
  expect(decode(Buffer.concat(frames), chunkBytes)).toBe(`frag<9 ping>ment|${medium}|${long}||`);
});

it.each([
  [encodeFrame(OPCODE.text, Buffer.from("a")), "a frame is not masked"],
  [maskedFrame(0x41, "a"), "a frame has a reserved bit set"],
  [maskedFrame(3, "a"), "opcode 3 is unknown"],
  [maskedFrame(OPCODE.ping, "a".repeat(126)), "a control frame is fragmented or too long"],
  [maskedFrame(OPCODE.continuation, "a"), "the fragments of a message are out of order"],
])("stops at a protocol violation (%#)", (frame, reason) => {
  expect(decode(Buffer.concat([frame, maskedFrame(OPCODE.text, "later")]), 2)).toBe(`!${reason}`);
});
