import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Slab } from "./slab.ts";

describe("Slab", () => {
  it("keeps working after a chunk is transferred to another thread", () => {
    const slab = new Slab();
    const piece = slab.copy(Uint8Array.of(1));
    structuredClone(piece, { transfer: [piece.buffer as ArrayBuffer] });
    expect(slab.copy(Uint8Array.of(2))).toEqual(Uint8Array.of(2));
  });

  it("returns zeroed slices that never overlap", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat({ max: 100 }), { maxLength: 60 }), (sizes) => {
        const slab = new Slab(256);
        const pieces = sizes.map((size, i) => {
          const piece = slab.take(size);
          expect(piece).toEqual(new Uint8Array(size));
          return piece.fill(i + 1);
        });
        pieces.forEach((piece, i) => {
          expect(piece).toEqual(new Uint8Array(sizes[i]!).fill(i + 1));
        });
      }),
    );
  });

  it("allocates small slices from one chunk until it is full, then starts another", () => {
    const slab = new Slab(1024);
    const pieces = Array.from({ length: 9 }, () => slab.take(120));
    const chunks = new Set(pieces.map((piece) => piece.buffer));
    expect(pieces.slice(0, 8).every((piece) => piece.buffer === pieces[0]!.buffer)).toBe(true);
    expect(chunks.size).toBe(2);
  });

  it("allocates a separate array for a quarter of a chunk or more, and keeps the current chunk", () => {
    const slab = new Slab(1024);
    const first = slab.take(10);
    const large = slab.take(256);
    const second = slab.take(10);
    expect(large.buffer.byteLength).toBe(256);
    expect(second.buffer).toBe(first.buffer);
  });

  it("retains at most one chunk for a small value copied from a large buffer", () => {
    const received = new Uint8Array(1 << 20).fill(7);
    const kept = new Slab().copy(received.subarray(1000, 1256));
    expect(kept.buffer.byteLength).toBe(8192);
    received.fill(0);
    expect(kept).toEqual(new Uint8Array(256).fill(7));
  });
});
