import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { aboveEveryByte, type KeyRange, lowestByte } from "../prefix-range.ts";
import { KeyRanges } from "./key-ranges.ts";

const alphabet = ["\u0000", "a", "b", "\u00ff"];
const keyText = fc.string({ unit: fc.constantFrom(...alphabet), maxLength: 3 });

/** The kinds of range that a permission can have. */
const grantedRange: fc.Arbitrary<KeyRange> = fc.oneof(
  keyText.map((key) => ({ from: key, to: key + lowestByte })),
  keyText.map((key) => ({ from: key, to: aboveEveryByte })),
  fc.tuple(keyText, keyText).map(([from, to]) => ({ from, to })),
);

/** A prefix scan ends at a bound that is not a valid key. */
const askedRange = fc.oneof(
  grantedRange,
  keyText.map((key) => ({ from: key, to: key + aboveEveryByte })),
);

/** All keys over the alphabet, up to the length that any bound can distinguish. */
function keysUpTo(length: number): string[] {
  if (length === 0) return [""];
  const shorter = keysUpTo(length - 1);
  const longest = shorter.filter((key) => key.length === length - 1);
  return [...shorter, ...longest.flatMap((key) => alphabet.map((unit) => key + unit))];
}

const allKeys = keysUpTo(5);

describe("KeyRanges", () => {
  it("agrees with a brute-force check of every key", async () => {
    const seen = { covered: 0, refused: 0 };
    await fc.assert(
      fc.property(fc.array(grantedRange, { maxLength: 6 }), askedRange, (granted, asked) => {
        const within = ({ from, to }: KeyRange, key: string) => key >= from && key < to;
        const keys = allKeys.filter((key) => key !== "" && within(asked, key));
        if (keys.length === 0) return;
        const expected = keys.every((key) => granted.some((one) => within(one, key)));
        expect(new KeyRanges(granted).covers(asked)).toBe(expected);
        seen[expected ? "covered" : "refused"] += 1;
      }),
      { numRuns: 2_000 },
    );
    expect(seen.covered).toBeGreaterThan(200);
    expect(seen.refused).toBeGreaterThan(200);
  });

  it.each([
    { name: "no granted ranges", granted: [], asked: ["a", "b"], covered: false },
    {
      name: "a range across two adjacent grants",
      granted: [
        ["a", "c"],
        ["c", "e"],
      ],
      asked: ["b", "d"],
      covered: true,
    },
    {
      name: "a range across a gap",
      granted: [
        ["a", "b"],
        ["c", "e"],
      ],
      asked: ["a", "d"],
      covered: false,
    },
    {
      name: "an empty range outside the grants",
      granted: [["a", "b"]],
      asked: ["c", "c"],
      covered: false,
    },
  ])("decides whether a range is covered, given $name", ({ granted, asked, covered }) => {
    const rangeOf = ([from, to]: readonly string[]): KeyRange => ({ from: from!, to: to! });
    expect(new KeyRanges(granted.map(rangeOf)).covers(rangeOf(asked))).toBe(covered);
  });
});
