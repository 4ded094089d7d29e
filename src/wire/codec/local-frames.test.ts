import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CodecError } from "./codec-error.ts";
import { LOCAL_PREFACE, LocalFrameReader, LocalFrameWriter } from "./local-frames.ts";

interface Frame {
  readonly kind: number;
  readonly id: number;
  readonly number: number;
  readonly flags: number;
  readonly payload: Buffer;
}

function framesOf(sizes: readonly number[]): Frame[] {
  return sizes.map((size, at) => ({
    kind: at % 256,
    id: 2 ** 32 - 1 - at,
    number: 2 ** 53 - 1 - at,
    flags: 255 - (at % 256),
    payload: Buffer.alloc(size, `frame ${at} `),
  }));
}

function encoded(frames: readonly Frame[]): Buffer {
  const pieces: Uint8Array[] = [];
  const writer = new LocalFrameWriter((bytes) => pieces.push(bytes));
  for (const { kind, id, number, flags, payload } of frames)
    writer.add(kind, id, number, flags, payload);
  writer.flush();
  return Buffer.concat(pieces);
}

/** Reads through one buffer that is overwritten by each chunk, as a guest does. */
function expectDecoded(frames: readonly Frame[], chunkBytes: number): void {
  const bytes = encoded(frames);
  const reader = new LocalFrameReader(2 ** 20);
  const buffer = Buffer.alloc(chunkBytes);
  const read: Frame[] = [];
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    reader.push(buffer.subarray(0, bytes.copy(buffer, 0, at)));
    while (reader.next()) {
      const { kind, id, number, flags, payload } = reader;
      read.push({ kind, id, number, flags, payload: Buffer.from(payload) });
    }
  }
  const comparable = (frame: Frame) => ({ ...frame, payload: frame.payload.toString("latin1") });
  expect(read.map(comparable)).toEqual(frames.map(comparable));
}

describe("local frames", () => {
  it("can be split at every byte", () => {
    for (let chunkBytes = 1; chunkBytes < 120; chunkBytes++)
      expectDecoded(framesOf([0, 1, 0, 40, 0]), chunkBytes);
  });

  it("survive any mix of sizes", async () => {
    const size = fc.oneof(fc.nat(30), fc.integer({ min: 16_380, max: 16_390 }), fc.nat(150_000));
    const chunkBytes = fc.integer({ min: 100, max: 70_000 });
    const property = fc.property(fc.array(size), chunkBytes, (sizes, bytes) =>
      expectDecoded(framesOf(sizes), bytes),
    );
    await fc.assert(property, { numRuns: 40 });
  });

  it("are refused by their header if they are too large", () => {
    const reader = new LocalFrameReader(9);
    reader.push(encoded(framesOf([10])).subarray(0, 18));
    expect(() => reader.next()).toThrow(CodecError);
  });

  it("have a preface that an HTTP/2 server can refuse without waiting for more", () => {
    expect(LOCAL_PREFACE).toHaveLength(24);
  });
});
