// @group long
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { GROWTH_MAX, growthOf } from "./growth-of.ts";
import { RemoteCallers } from "./remote-callers.ts";
import { SCALE_ROWS } from "./scale-rows.ts";
import { costOf, ScaleStore } from "./scale-store.ts";

const sizes = [2_000, 20_000];
/** Background work can add steps, and concurrent callers can save some, so the median counts. */
const tries = 9;

/** Runs the rows of `npm run bench -- scale`, checking only machine-independent step counts. */
describe("the cost of a call as the store grows", () => {
  const folder = mkdtempSync(join(tmpdir(), "d-engine-scale-"));
  const stores: ScaleStore[] = [];

  beforeAll(async () => {
    for (const keys of sizes) {
      stores.push(await ScaleStore.open(join(folder, `${keys}`), keys, new RemoteCallers()));
    }
  });

  afterAll(async () => {
    for (const store of stores) await store.close();
    rmSync(folder, { recursive: true });
  });

  it.each(SCALE_ROWS)("$name", async ({ name, grows, prepare }) => {
    const costs = [];
    for (const store of stores) {
      await store.disconnectAll();
      const call = await prepare(store);
      const tried = [await costOf(1, call)];
      while (grows !== "with the keys" && tried.length < tries) tried.push(await costOf(1, call));
      costs.push(tried.sort((a, b) => a.steps - b.steps)[Math.floor(tried.length / 2)]!);
    }
    const { stepGrowth } = growthOf({ name, grows, sizes, costs });
    // Guard against uninstrumented work, which would appear to be free.
    if (grows === "with the keys") expect(costs[0]?.steps).toBeGreaterThan(sizes[0]! / 20);
    expect(stepGrowth).toBeLessThanOrEqual(GROWTH_MAX[grows]);
  });
});

describe("growthOf", () => {
  it("reports the worst growth, normalized to a tenfold increase in keys", () => {
    const costs = [100, 100, 400].map((cpuMicros) => ({ cpuMicros, steps: 1_000 }));
    const row = { name: "a call", grows: "not", sizes: [10, 100, 10_000], costs } as const;
    expect(growthOf(row)).toMatchObject({ cpuGrowth: 2, stepGrowth: 1, isFine: false });
  });

  it("judges an untimed call by its step count alone", () => {
    const row = { name: "a call", grows: "with the keys", sizes: [10, 100] } as const;
    const fine = (steps: number, isTimed: boolean) => {
      const costs = [
        { cpuMicros: 100, steps: 1_000 },
        { cpuMicros: 2_000, steps },
      ];
      return growthOf({ ...row, costs, isTimed }).isFine;
    };
    expect([fine(10_000, true), fine(10_000, false), fine(20_000, false)]).toEqual([
      false,
      true,
      false,
    ]);
  });
});
