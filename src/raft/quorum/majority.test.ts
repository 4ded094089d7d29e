import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { id } from "../../../test/raft/support/messages.ts";
import { majorityOf, majorityValue, majorityVote } from "./majority.ts";

const voters = (count: number) => Array.from({ length: count }, (_, at) => id(at + 1));

describe("majorityOf", () => {
  it.each([
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
    [5, 3],
    [7, 4],
  ])("of %d is %d", (count, majority) => {
    expect(majorityOf(count)).toBe(majority);
  });
});

describe("majorityValue", () => {
  it.each([
    { values: [7], reached: 7 },
    { values: [7, 3], reached: 3 },
    { values: [7, 3, 5], reached: 5 },
    { values: [1, 9, 9, 1], reached: 1 },
    { values: [1, 2, 3, 4, 5], reached: 3 },
  ])("returns $reached for $values", ({ values, reached }) => {
    expect(majorityValue(voters(values.length), (n) => values[n - 1]!)).toBe(reached);
  });

  it("returns Infinity for an empty set, which imposes no constraint", () => {
    expect(majorityValue([], () => 0)).toBe(Number.POSITIVE_INFINITY);
  });

  it("returns the highest value that a majority has reached", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(9), { minLength: 1, maxLength: 9 }), (values) => {
        const result = majorityValue(voters(values.length), (n) => values[n - 1]!);
        const having = (least: number) => values.filter((v) => v >= least).length;
        expect(having(result) * 2).toBeGreaterThan(values.length);
        expect(having(result + 1) * 2).toBeLessThanOrEqual(values.length);
      }),
    );
  });
});

describe("majorityVote", () => {
  it("decides as soon as the missing votes cannot change the result", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom(true, false, undefined), { minLength: 1, maxLength: 9 }),
        (votes) => {
          // The reference implementation tries both outcomes for the missing votes.
          const ends = new Set<boolean>();
          for (const filling of [true, false]) {
            const yes = votes.filter((vote) => vote ?? filling).length;
            ends.add(yes * 2 > votes.length);
          }
          const expected = ends.size === 2 ? "pending" : ends.has(true) ? "won" : "lost";
          expect(majorityVote(voters(votes.length), (n) => votes[n - 1])).toBe(expected);
        },
      ),
    );
  });

  it("ignores votes from non-voters", () => {
    const votes = new Map([4, 5, 6].map((n) => [id(n), true]));
    expect(majorityVote(voters(3), (n) => votes.get(n))).toBe("pending");
  });

  it("counts an empty set as won, since it imposes no constraint", () => {
    expect(majorityVote([], () => undefined)).toBe("won");
  });
});
