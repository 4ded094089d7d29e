import { randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { compressed, decompressedIfNeeded } from "./compression.ts";

/** Reuses one buffer, as some sources do. */
async function* inPieces(bytes, size = 100_000) {
  const piece = Buffer.alloc(size);
  for (let at = 0; at < bytes.length; at += size) yield piece.subarray(0, bytes.copy(piece, 0, at));
}

const text = (bytes) => Buffer.alloc(bytes, '{"state":"paid"}');
const packed = (bytes) => buffer(compressed(inPieces(bytes)));

async function unpacked(bytes, size?) {
  const copies = [];
  for await (const piece of decompressedIfNeeded(inPieces(bytes, size), "it"))
    copies.push(Buffer.from(piece));
  return Buffer.concat(copies);
}

describe("a compressed backup", () => {
  it("gives back any content, in pieces of any size", async () => {
    const sizes = fc.constantFrom(0, 1, 262_143, 262_144, 262_145, 524_288, 700_000);
    const property = fc.property(
      sizes,
      sizes,
      fc.integer({ min: 500, max: 300_000 }),
      async (a, b, size) => {
        const content = Buffer.concat([text(a + 1), randomBytes(b)]);
        expect((await unpacked(await packed(content), size)).equals(content)).toBe(true);
      },
    );
    await fc.assert(property, { numRuns: 25 });
  });

  it("is a gzip file, and is small again after data that does not compress", async () => {
    const content = Buffer.concat([randomBytes(2 ** 20), text(20 * 2 ** 20)]);
    const file = await packed(content);
    expect(file.length).toBeLessThan(5 * 2 ** 20);
    expect(gunzipSync(file).equals(content)).toBe(true);
  });

  it("is reported as damaged if it is cut off or has a wrong bit", async () => {
    const file = await packed(text(600_000));
    const flipped = Buffer.from(file);
    flipped[file.length - 6] ^= 1;
    for (const damaged of [file.subarray(0, -3), flipped])
      await expect(unpacked(damaged)).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
  });

  it("passes on the error of its source, and closes a source that is not read to its end", async () => {
    const file = await packed(Buffer.concat([text(1), randomBytes(4 * 2 ** 20)]));
    const failure = new Error("the connection was reset");
    let closed = 0;
    async function* source(bytes) {
      try {
        yield* inPieces(file.subarray(0, bytes));
        throw failure;
      } finally {
        closed++;
      }
    }
    await expect(buffer(decompressedIfNeeded(source(300_000), "it"))).rejects.toBe(failure);
    for await (const _ of decompressedIfNeeded(source(file.length), "it")) break;
    expect(closed).toBe(2);
  });
});
