import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { RaftStatus } from "../../../raft/status.ts";
import { FullDiskHandover } from "./full-disk-handover.ts";

/** A leader whose transfers succeed, after which it is the leader again. */
function leaderOf(id: number, others: readonly number[], down: readonly number[] = []) {
  const members = [id, ...others].map((one) => ({ id: one, status: "active" }));
  const peers = others.map((one) => {
    return { id: one, state: "replicate", matchIndex: 1, silentMs: down.includes(one) ? 9_000 : 0 };
  });
  const status = { id, role: "leader", configuration: { members }, peers } as unknown as RaftStatus;
  const targets: NodeId[] = [];
  const driver = {
    leads: true,
    status: () => status,
    transferLeadership: async (target: NodeId) => void targets.push(target),
  };
  let nowMs = 0;
  const due: (() => void)[] = [];
  const clock = {
    nowMs: () => nowMs,
    setTimer: (_ms: number, run: () => void) => {
      due.push(run);
      return { cancel: () => undefined };
    },
  };
  const handover = new FullDiskHandover({ driver, clock, logger: silentLogger });
  const refusesAt = async (seconds: number): Promise<boolean> => {
    nowMs = seconds * 1_000;
    const refuses = handover.mustRefuse();
    for (const run of due.splice(0)) run();
    await new Promise((resolve) => setImmediate(resolve));
    return refuses;
  };
  return { driver, handover, targets, refusesAt };
}

describe("FullDiskHandover", () => {
  it.each([
    { name: "the next voter", id: 2, others: [1, 3], down: [], target: 3 },
    { name: "the first voter after the last", id: 3, others: [2, 1], down: [], target: 1 },
    { name: "a voter that is up", id: 1, others: [2, 3], down: [2], target: 3 },
  ])("hands over to $name, and refuses nothing meanwhile", async ({ id, others, down, target }) => {
    const { handover, targets, refusesAt } = leaderOf(id, others, down);
    expect([handover.mustRefuse(), await refusesAt(0)]).toEqual([false, false]);
    expect(targets).toEqual([target]);
  });

  it("refuses writes on a node without a successor", async () => {
    expect(await leaderOf(1, []).refusesAt(0)).toBe(true);
  });

  it("refuses nothing on a follower", async () => {
    const { driver, refusesAt } = leaderOf(1, []);
    driver.leads = false;
    expect(await refusesAt(0)).toBe(false);
  });

  it("waits twice as long after each round, until the disk has had space", async () => {
    const { handover, refusesAt } = leaderOf(1, [2, 3]);
    const refusals: boolean[] = [];
    for (const seconds of [0, 59, 60, 179, 180]) refusals.push(await refusesAt(seconds));
    expect(refusals).toEqual([false, true, false, true, false]);
    handover.reset();
    expect(await refusesAt(181)).toBe(false);
  });
});
