import { describe, expect, it } from "vitest";
import { findNondeterminism, neverReached } from "./campaign-verdict.ts";
import { Coverage } from "./cluster/coverage.ts";

describe("neverReached", () => {
  const coverage = new Coverage();
  for (const name of coverage.missing) {
    if (name !== "torn tail cut") coverage.merge(new Map([[name, 3]]));
  }

  it("lists the code branches that a campaign of 200 seeds never reached", () => {
    expect(neverReached(coverage, 200)).toBe("never reached in 200 seeds: torn tail cut");
  });

  it("ignores campaigns of under 200 seeds, which may miss a branch by luck", () => {
    expect(neverReached(coverage, 199)).toBeUndefined();
  });

  it("reports nothing when every branch was reached", () => {
    coverage.merge(new Map([["torn tail cut", 1]]));
    expect(neverReached(coverage, 1_000)).toBeUndefined();
  });
});

describe("findNondeterminism", () => {
  const first = [
    { seed: 1, eventHash: "a" },
    { seed: 2, eventHash: "b" },
  ];

  it("accepts equal hashes in any order", () => {
    expect(findNondeterminism(first, [...first].reverse())).toBeUndefined();
  });

  it("names the first seed whose two runs differ", () => {
    const again = [first[0]!, { seed: 2, eventHash: "c" }];
    expect(findNondeterminism(first, again)).toBe(
      "seed 2 is not deterministic: event hash b, then c",
    );
  });
});
