import { encodeFrame } from "../../src/member/server/wire/http1/web-socket-frames.ts";

const mask = Uint8Array.of(0x12, 0x34, 0x56, 0x78);

/** Encodes a WebSocket frame as a client sends it. */
export function maskedFrame(opcode: number, text: string, isFinal = true): Buffer {
  const payload = Buffer.from(text).map((byte, at) => byte ^ mask[at % 4]!);
  const frame = encodeFrame(opcode, payload);
  if (!isFinal) frame[0]! &= 0x7f;
  frame[1]! |= 0x80;
  return Buffer.concat([frame.subarray(0, frame.length - payload.length), mask, payload]);
}
