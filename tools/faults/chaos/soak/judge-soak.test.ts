import { describe, expect, it } from "vitest";
import { MIB } from "../leaks/growth.ts";
import { judgeSoak } from "./judge-soak.ts";

/** Generates the record of an hour at 200 calls a second. `change` alters the samples of node 2. */
function record(change = (_calls: number, _atS: number): object => ({}), minutes = 60) {
  const lines: object[] = [{ kind: "run", minutes, spared: [2] }];
  for (let atS = 10; atS <= minutes * 60; atS += 10) {
    const usage = { heapBytes: 0, bufferBytes: 0, nativeBytes: 0, descriptors: 0, cpuMs: atS };
    // The log grows, and is purged every two minutes.
    const sample = {
      kind: "node",
      atS,
      life: 1,
      leads: false,
      diskBytes: (atS % 120) * MIB,
      ...usage,
    };
    lines.push({ ...sample, node: 1 }, { ...sample, node: 2, ...change(atS * 200, atS) });
    lines.push({ kind: "load", atS, puts: 1_400, gets: 600 });
  }
  return [...lines, { kind: "end" }];
}

describe("judgeSoak", () => {
  it("does not mistake peaks or a warm-up for a leak", () => {
    const { violations, growths } = judgeSoak(
      record((_, atS) => ({ heapBytes: Math.min(atS, 1_200) * MIB })),
    );
    expect([violations, growths.length]).toEqual([[], 5]);
  });

  it.each([
    { field: "heapBytes", each: 8 },
    { field: "bufferBytes", each: 8 },
    { field: "nativeBytes", each: 16 },
    { field: "diskBytes", each: 8 },
    { field: "descriptors", each: 0.00002 },
  ])("finds a leak of $each $field for each call", ({ field, each }) => {
    expect(judgeSoak(record((calls) => ({ [field]: calls * each }))).violations).toEqual([
      expect.stringMatching(`^${field} of node 2 as follower: .* or ${each} each`),
    ]);
  });

  it("lets a fault that closes connections neither fake a leak nor hide one", () => {
    const steady = record((_, atS) => ({ descriptors: atS === 1_500 ? 27 : 39 }));
    expect(judgeSoak(steady).violations).toEqual([]);
    const leaking = record((_, atS) => ({ descriptors: atS === 3_000 ? 0 : atS / 300 }));
    expect(judgeSoak(leaking).violations).toEqual([expect.stringMatching(/^descriptors /)]);
  });

  it("finds calls that become slower", () => {
    expect(judgeSoak(record((_, atS) => ({ cpuMs: atS ** 2 }))).violations).toEqual([
      expect.stringContaining("2.0 times as much CPU time"),
    ]);
  });

  it.each([0, 16])("tells an election from a leak of %i bytes for each call", (each) => {
    const lines = record((calls, atS) => {
      const leads = atS > 1_500 === (each === 0) && atS !== 3_000;
      return {
        leads: leads || atS === 3_010,
        heapBytes: (leads || atS === 3_010 ? 9 * MIB : 0) + calls * each,
      };
    });
    expect(judgeSoak(lines).violations.length > 0).toBe(each > 0);
  });

  it("fails a long run without samples to compare, and judges no growth in a short one", () => {
    const changesRole = (calls: number, atS: number) => ({
      leads: atS > 2_400,
      heapBytes: calls * MIB,
    });
    expect(judgeSoak(record(changesRole)).violations).toEqual(["node 2 has no samples to compare"]);
    expect(judgeSoak(record(changesRole, 10))).toEqual({ violations: [], growths: [] });
  });

  it("reports problems found during the run, and fails a run that was interrupted", () => {
    const lines = [{ kind: "found", atS: 5, problem: "key 7 is gone" }, ...record().slice(0, -1)];
    expect(judgeSoak(lines).violations).toEqual(["key 7 is gone", "the run did not finish"]);
  });
});
