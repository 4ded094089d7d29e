// @group long
import { describe, expect, it } from "vitest";
import { type RunResult, runPlan } from "./run-plan.ts";
import { drawDirectoryPlan } from "./swarm/directory-plan.ts";
import { drawPlan } from "./swarm/draw-plan.ts";
import type { Plan } from "./swarm/plan.ts";

const planOf = (seed: number) => drawPlan(seed, { faultyMs: 3_000 });
const results = new Map<number, Promise<RunResult>>();

/** Runs each seed once for all the tests that need it. */
function resultOf(seed: number): Promise<RunResult> {
  if (!results.has(seed)) results.set(seed, runPlan(planOf(seed), { tailLines: 40 }));
  return results.get(seed)!;
}

describe("runPlan", () => {
  it("is deterministic for a given seed", async () => {
    const [first, second] = [await resultOf(11), await runPlan(planOf(11))];
    expect(second.eventHash).toBe(first.eventHash);
    expect(second.events).toBe(first.events);
    expect((await resultOf(12)).eventHash).not.toBe(first.eventHash);
  });

  it("gives the same run after a JSON round trip of the plan", async () => {
    const copy = JSON.parse(JSON.stringify(planOf(12))) as Plan;
    expect((await runPlan(copy)).eventHash).toBe((await resultOf(12)).eventHash);
  });

  // CI runs fresh seeds for each change with `npm run faults -- simulate`.
  it.each([11, 12, 14])("maintains all invariants under the faults of seed %i", async (seed) => {
    const result = await resultOf(seed);
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });

  it("brings a node up to date when its snapshot is queued behind that of an unreachable peer", async () => {
    const result = await runPlan(drawPlan(100_083), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
    expect(result.coverage.get("snapshot installed")).toBeGreaterThan(1);
  });

  it("lets a stalled leader commit entries held by members that have since left", async () => {
    const result = await runPlan(drawPlan(130_594_172_875_133), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });

  it("accepts a change of voters that a leader decided just before it stalled", async () => {
    const result = await runPlan(drawPlan(8_300_117), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });

  it("sends a usable snapshot to the last other voter while removing it", async () => {
    const result = await runPlan(drawPlan(8_401_931), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });

  it("never elects a leader with votes from nodes that lack the entry that added them", async () => {
    const result = await runPlan(drawPlan(500_012), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });

  it("readmits an empty initial member that was told to join, even with automatic replacement off", async () => {
    const result = await runPlan({ ...drawDirectoryPlan(21_009), seed: 6 }, { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
    expect(result.coverage.get("lost member taken in again")).toBeGreaterThan(0);
  });

  it("stops an initial member that was removed before it received an entry", async () => {
    const result = await runPlan(drawPlan(965_557_818_252_007), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });

  it("lets every caller keep a connection to each address", async () => {
    const result = await runPlan(drawPlan(2_436), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });

  it("keeps one client away from the permanently broken nodes", async () => {
    const result = await runPlan(drawPlan(1_095_590_725_683_078), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });

  it("keeps a copy of the entries committed before the first command", async () => {
    const result = await runPlan(drawDirectoryPlan(21_703), { tailLines: 40 });
    expect(result.violation, result.tail.join("\n")).toBeUndefined();
  });
});
