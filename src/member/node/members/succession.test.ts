import { describe, expect, it } from "vitest";
import type { LogIndex, NodeId, Term } from "../../../base/ids.ts";
import type { NodeStatus } from "../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { LeaderTracker } from "../driver/leadership/leader-tracker.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { FailureDetector } from "./failure-detector.ts";
import { Succession } from "./succession.ts";

const [self, lost] = [1 as NodeId, 2 as NodeId];

/** Builds the status of node 1 leading three voters. `silences` is in milliseconds by node ID. */
function seen(silences: Readonly<Record<number, number>>, index = 5) {
  const status: NodeStatus = "active";
  const members = [1, 2, 3].map((id) => ({ id: id as NodeId, address: `node-${id}:1`, status }));
  const logId = { index: index as LogIndex, term: 1 as Term };
  const configuration: MembershipConfiguration = { logId, members, outgoingVoters: undefined };
  const peers = Object.entries(silences).map(([id, silentMs]) => ({
    id: Number(id) as NodeId,
    matchIndex: 0 as LogIndex,
    silentMs,
  }));
  return { configuration, commitIndex: 5 as LogIndex, peers };
}

function leading(afterMs = 1_000) {
  const clock = new VirtualClock();
  const leader = new LeaderTracker();
  const lead = (leaderId: NodeId, term: number) => leader.update({ leaderId, term: term as Term });
  const witnessed = new FailureDetector({ self, leader, clock });
  const succession = new Succession({ self, afterMs, electionTimeoutMs: 300, witnessed });
  lead(self, 1);
  const tick = () => {
    witnessed.tick();
    clock.setTimer(250, tick);
  };
  tick();
  const code = (...args: Parameters<typeof seen>) =>
    succession.objectionTo(lost, seen(...args))?.code;
  return { clock, lead, code };
}

describe("Succession", () => {
  it("allows a member to be replaced after a long enough silence if most other voters respond", async () => {
    const { clock, code } = leading();
    await clock.advance(5_000);
    expect(code({ 2: 999, 3: 10 })).toBe("CLUSTER_UNAVAILABLE");
    expect(code({ 2: 1_000, 3: 10 })).toBeUndefined();
    expect(code({ 2: 1_000, 3: 301 })).toBe("QUORUM_AT_RISK");
  });

  it("measures silence only from the time this node became leader", async () => {
    const { clock, lead, code } = leading();
    const silent = { 2: Number.POSITIVE_INFINITY, 3: 10 };
    await clock.advance(999);
    expect(code(silent)).toBe("CLUSTER_UNAVAILABLE");
    await clock.advance(1);
    expect(code(silent)).toBeUndefined();
    lead(3 as NodeId, 2);
    lead(self, 3);
    expect(code(silent)).toBe("CLUSTER_UNAVAILABLE");
  });

  it("resets the measured silence after its own process stalls", async () => {
    const { clock, code } = leading();
    await clock.advance(5_000);
    clock.stall(60_000);
    const silent = { 2: 61_000, 3: 10 };
    expect(code(silent)).toBe("CLUSTER_UNAVAILABLE");
    await clock.advance(1_000);
    expect(code(silent)).toBeUndefined();
  });

  it("waits for another membership change to finish", async () => {
    const { clock, code } = leading();
    await clock.advance(5_000);
    expect(code({ 2: 2_000, 3: 10 }, 6)).toBe("CHANGE_IN_PROGRESS");
  });

  it("requires an operator when replace_after_ms is 0", async () => {
    const { clock, code } = leading(0);
    await clock.advance(5_000);
    expect(code({ 2: 2_000, 3: 10 })).toBe("INVALID_REQUEST");
  });
});
