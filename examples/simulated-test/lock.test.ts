// @group interop
/**
 * Tests whether a lock stays exclusive under network and node faults.
 *
 *     npx vitest run examples/simulated-test
 *
 * `NaiveLock` does not. The simulation finds a failing schedule: the response to a `delete` is
 * lost, and the retry deletes a lock that another worker now holds. Set `D_ENGINE_SEED` to the
 * reported seed to reproduce it.
 */
import { type SimulatedTest, SimulationError, simulateSeeds } from "d-engine/testing";
import { describe, expect, it } from "vitest";
import { CarefulLock } from "./careful-lock.ts";
import { NaiveLock } from "./naive-lock.ts";

const faults = ["messageLoss", "crash", "pause"] as const;

/** Three workers compete for the lock, and each checks that it is the only holder. */
function exclusive(Lock: typeof NaiveLock | typeof CarefulLock): SimulatedTest {
  return async (cluster) => {
    const inside = new Set<string>();
    const work = async (name: string): Promise<void> => {
      const lock = new Lock(cluster.client({ timeoutMs: 2_000 }), cluster.clock, name);
      for (let turn = 0; turn < 5; turn += 1) {
        await lock.acquire();
        cluster.note(`${name} has the lock`);
        inside.add(name);
        expect([...inside], "who has the lock").toEqual([name]);
        await cluster.advance(cluster.random.uniform(50, 500));
        inside.delete(name);
        await lock.release();
      }
    };
    await Promise.all(["ann", "bob", "eve"].map(work));
  };
}

describe("a distributed lock under simulated faults", () => {
  it("is caught with two holders within 100 seeds if it is a NaiveLock", async () => {
    const reports: string[] = [];
    const run = simulateSeeds(
      { from: 1, to: 100, faults, onFailure: (report) => reports.push(report) },
      exclusive(NaiveLock),
    );
    const error: unknown = await run.then(
      () => undefined,
      (thrown: unknown) => thrown,
    );
    expect(error).toBeInstanceOf(SimulationError);
    expect(String(error)).toMatch(/^SimulationError: seed \d+: who has the lock/);
    expect(reports.join()).toContain("has the lock");
  });

  it("never has two holders if it is a CarefulLock", async () => {
    const { seeds, faults: struck } = await simulateSeeds(
      { from: 1, to: 10, faults },
      exclusive(CarefulLock),
    );
    expect(seeds).toBe(10);
    expect(struck).toBeGreaterThan(10);
  });
});
