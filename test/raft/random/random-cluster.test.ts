import { describe, expect, it } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import { RandomWorld } from "./random-world.ts";

/** `RAFT_SEED=123` runs only that seed; `RAFT_SEEDS=5000` sets the number of seeds. */
const { RAFT_SEED, RAFT_SEEDS } = process.env;
const firstSeed = Number(RAFT_SEED ?? 1);
const seeds = Number(RAFT_SEEDS ?? (RAFT_SEED === undefined ? repeats(200) : 1));
const stepsPerSeed = 3500;
/** Counters for events that need several faults at once. */
const rare = new Set(["membersRolledBack", "truncations"]);
const timeoutMs = 60_000 + 100 * seeds;

/** Checks safety under faults, then liveness after they stop. */
function runSeed(seed: number): RandomWorld {
  const world = new RandomWorld(seed);
  try {
    world.runFaults(stepsPerSeed);
    world.heal();
    checkRecovery(world);
  } catch (error) {
    const profile = JSON.stringify(world.profile);
    throw new Error(`seed ${seed}: RAFT_SEED=${seed} npx vitest run random-cluster\n${profile}`, {
      cause: error,
    });
  }
  return world;
}

function checkRecovery(world: RandomWorld): void {
  const leads = () => world.nodes.filter((member) => member.node.isLeader).length === 1;
  expect(world.runUntil(leads, 20), "one leader is elected after healing").toBe(true);
  const settled = () => {
    const index = world.checker.committedIndex;
    const { members } = world;
    return (
      members.length > 0 &&
      members.every((member) => {
        const { last, commitIndex, appliedIndex, changeOutstanding } = member.node.status();
        if (changeOutstanding) return false; // membership changes must finish too
        return [last.index, commitIndex, appliedIndex].every((value) => value === index);
      })
    );
  };
  const before = world.checker.committedIndex;
  const more = () => world.checker.committedIndex > before;
  let tries = 0;
  // A delayed TimeoutNow may still move leadership and lose an entry.
  while (!more() && tries++ < 100) {
    world.proposeAtLeader();
    world.runUntil(more, 1);
  }
  expect(more(), "a proposal is committed after healing").toBe(true);
  expect(world.runUntil(settled, 100), "all members converge after healing").toBe(true);
  expect(
    world.runUntil(() => world.unanswered === 0, 5),
    "every request gets a reply",
  ).toBe(true);
}

describe("a cluster under random faults", () => {
  it(
    `stays safe and recovers for ${seeds} seeds starting at ${firstSeed}`,
    () => {
      const seen = new Map<string, number>();
      for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
        for (const [name, count] of Object.entries(runSeed(seed).counters)) {
          seen.set(name, (seen.get(name) ?? 0) + count);
        }
      }
      if (RAFT_SEEDS !== undefined) console.log(Object.fromEntries(seen));
      // Check that rare events did occur, or the run proves nothing about them.
      if (seeds >= 100) {
        for (const [name, count] of seen) {
          expect(count, name).toBeGreaterThan(seeds / (rare.has(name) ? 50 : 4));
        }
      }
    },
    timeoutMs,
  );

  it("produces the same run for the same seed", () => {
    expect(runSeed(firstSeed).counters).toEqual(runSeed(firstSeed).counters);
  });
});
