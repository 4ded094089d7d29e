import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { RangeIndex } from "./range-index.ts";

describe("RangeIndex", () => {
  it("matches a linear scan after any sequence of additions and removals", async () => {
    const edge = fc.string({ unit: fc.constantFrom("a", "b", "c"), maxLength: 3 });
    const steps = fc.array(
      fc.record({ add: fc.boolean(), from: edge, to: edge, key: edge, pick: fc.nat() }),
      { maxLength: 80 },
    );
    await fc.assert(
      fc.property(steps, (plan) => {
        const index = new RangeIndex<Range>();
        const kept: Range[] = [];
        for (const { add, from, to, key, pick } of plan) {
          const gone = kept[pick % Math.max(1, kept.length)];
          if (add || gone === undefined) {
            const range = { from, to };
            kept.push(range);
            index.add(from, to, range);
          } else {
            kept.splice(kept.indexOf(gone), 1);
            index.remove(gone.from, gone.to, gone);
          }
          const found = new Set<Range>();
          index.visit(key, (range) => {
            expect(found.has(range)).toBe(false);
            found.add(range);
          });
          expect(found).toEqual(new Set(kept.filter((one) => one.from <= key && key < one.to)));
          const last = `${key}b`;
          const overlapping = new Set<Range>();
          index.visitOverlapping(key, last, (_from, _to, ranges) => {
            for (const range of ranges) overlapping.add(range);
          });
          const overlaps = (one: Range): boolean => one.from <= last && key < one.to;
          expect(overlapping).toEqual(new Set(kept.filter(overlaps)));
          expect(index.isEmpty).toBe(kept.length === 0);
        }
      }),
      { numRuns: 300 },
    );
  });

  it("examines only a few of 10,000 ranges, even if they were added in sorted order", () => {
    const index = new RangeIndex<number>();
    let looks = 0;
    for (let at = 0; at < 10_000; at += 1) {
      const name = String(at).padStart(5, "0");
      index.add(
        counting(`${name}/`, () => (looks += 1)),
        `${name}0`,
        at,
      );
    }
    looks = 0;
    const found: number[] = [];
    index.visit("07777/x", (item) => found.push(item));
    expect(found).toEqual([7_777]);
    expect(looks).toBeLessThan(40);
  });
});

interface Range {
  readonly from: string;
  readonly to: string;
}

/** Returns a string-like object that reports each comparison. */
function counting(text: string, compared: () => void): string {
  const object = {
    [Symbol.toPrimitive]: () => {
      compared();
      return text;
    },
  };
  return object as unknown as string;
}
