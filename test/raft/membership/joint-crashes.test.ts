// @group long
import { describe, expect, it } from "vitest";
import type { RaftNode } from "../../../src/raft/raft-node.ts";
import { repeats } from "../../../tools/checks/thorough.ts";
import { ScenarioWorld } from "../scenarios/scenario-world.ts";
import { change } from "../support/messages.ts";

const electionTimeoutMs = 1000;

/**
 * Completes the oldest pending write, or else delivers the oldest message. Returns false if there
 * is neither.
 */
function runOneEvent(world: ScenarioWorld): boolean {
  for (const [n, { running, disk }] of world.members) {
    if (!running || disk.pendingCount === 0) continue;
    world.persist(n);
    return true;
  }
  const sent = world.inFlight()[0];
  if (sent !== undefined) world.deliver(sent);
  return sent !== undefined;
}

function run(world: ScenarioWorld, durationMs: number, done = (): boolean => false): void {
  const endMs = world.nowMs + durationMs;
  for (; world.nowMs < endMs && !done(); world.nowMs += 100) {
    for (const [n, { running }] of world.members) if (running) world.input(n, { kind: "tick" });
    while (runOneEvent(world));
    world.applyAll();
  }
}

function leadersOf(world: ScenarioWorld): readonly RaftNode[] {
  return [...world.members.values()].map(({ node }) => node).filter(({ isLeader }) => isLeader);
}

/** Whether there is exactly one leader and no change is in progress. */
function isSettled(world: ScenarioWorld): boolean {
  const [leader, ...others] = leadersOf(world);
  return others.length === 0 && leader?.status().changeOutstanding === false;
}

/** Five voters, led by node 1, which has proposed to remove the nodes in `removed`. */
function changing(removed: readonly number[]): ScenarioWorld {
  const world = new ScenarioWorld({ voters: [1, 2, 3, 4, 5] }, {});
  world.quiet = true;
  for (const n of world.members.keys()) {
    world.setRandom(n, n / 10);
    world.start(n);
  }
  world.nowMs += 2 * electionTimeoutMs;
  world.input(1, { kind: "tick" });
  while (runOneEvent(world));
  const drop = change.remove(...removed);
  const kind = "changeMembership";
  world.request(1, (requestId) => ({ kind, requestId, change: drop, version: undefined }));
  return world;
}

function crashAfter(turns: number, crashed: readonly number[], removed: readonly number[]) {
  const world = changing(removed);
  for (let done = 0; done < turns; done++) if (!runOneEvent(world)) return "over";
  for (const n of crashed) world.crash(n);
  run(world, 3 * electionTimeoutMs);
  for (const n of crashed) world.start(n);
  run(world, 8 * electionTimeoutMs, () => isSettled(world));
  const leaders = leadersOf(world);
  expect(leaders, `crash of ${crashed.join()} after ${turns} steps`).toHaveLength(1);
  const status = leaders[0]!.status();
  expect(status.changeOutstanding).toBe(false);
  return status.configuration.members.map((member) => member.id).join();
}

const subsets = Array.from({ length: 31 }, (_, bits) =>
  [1, 2, 3, 4, 5].filter((n) => ((bits + 1) >> (n - 1)) & 1),
).filter((_, at) => at % 5 < repeats(5));

/** The cluster checker verifies quorum overlap and all other invariants after every step. */
describe("a cluster that crashes at each step of a joint configuration change", () => {
  it.each([
    { name: "of two followers", removed: [4, 5], after: "1,2,3" },
    { name: "of the leader and a follower", removed: [1, 5], after: "2,3,4" },
  ])(
    "completes or rolls back the removal $name",
    ({ removed, after }) => {
      const outcomes = new Set<string>();
      for (const crashed of subsets) {
        for (let turns = 0; ; turns++) {
          const outcome = crashAfter(turns, crashed, removed);
          if (outcome === "over") break;
          expect([after, "1,2,3,4,5"]).toContain(outcome);
          outcomes.add(outcome);
        }
      }
      expect(outcomes.size, "both outcomes occur").toBe(2);
    },
    60_000,
  );
});
