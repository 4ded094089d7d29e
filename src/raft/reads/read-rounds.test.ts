import { describe, expect, it } from "vitest";
import { arrangeLeader, type DrivenNode } from "../../../test/raft/support/driven-node.ts";
import { appendAnswer, matched } from "../../../test/raft/support/messages.ts";
import type { Effects } from "../effects.ts";

function acknowledge(leader: DrivenNode, from: number, round: number): Effects {
  return leader.receive(from, appendAnswer({ term: 1, round, result: matched([1, 1]) }));
}

const asked = ({ send }: Effects): number[] => send.map(({ to }) => to);

/** A leader with round 2 in flight for one read, and a second read queued after it. */
function leaderWithQueue(voters = [1, 2, 3]): DrivenNode {
  const leader = arrangeLeader({ voters });
  for (const peer of voters.slice(1)) acknowledge(leader, peer, 1);
  leader.read();
  leader.read();
  return leader;
}

describe("a heartbeat round for queued reads", () => {
  it("is sent only to the majority that confirmed the previous round", () => {
    const leader = leaderWithQueue([1, 2, 3, 4, 5]);
    acknowledge(leader, 5, 2);
    expect(asked(acknowledge(leader, 3, 2))).toEqual([3, 5]);
    expect(acknowledge(leader, 3, 3).replies).toEqual([]);
    expect(acknowledge(leader, 5, 3).replies).toMatchObject([{ requestId: 2 }]);
  });

  it("is not confirmed by a late response to the previous round", () => {
    const leader = leaderWithQueue();
    acknowledge(leader, 2, 2);
    expect(acknowledge(leader, 3, 2).replies).toEqual([]);
  });

  it("is sent to the same voters even after an intervening regular heartbeat", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    acknowledge(leader, 2, 1);
    leader.read();
    leader.tick(100);
    leader.read();
    expect(acknowledge(leader, 2, 2).send).toMatchObject([{ to: 2, message: { round: 4 } }]);
  });

  it("is followed by a round to all peers on the next tick, in case a voter has stalled", () => {
    const leader = leaderWithQueue();
    acknowledge(leader, 2, 2);
    expect(leader.node.tickDueMs).toBe(leader.nowMs);
    expect(asked(leader.tick(1))).toEqual([2, 3]);
    expect(acknowledge(leader, 3, 4).replies).toMatchObject([{ requestId: 2 }]);
    expect(asked(leader.tick(1))).toEqual([]);
  });

  it("is sent to all peers if none has gone to all of them for a tenth of a heartbeat interval", () => {
    const leader = leaderWithQueue();
    leader.nowMs += 9;
    expect(asked(acknowledge(leader, 2, 2))).toEqual([2]);
    leader.read();
    leader.nowMs += 1;
    expect(asked(acknowledge(leader, 2, 3))).toEqual([2, 3]);
  });
});
