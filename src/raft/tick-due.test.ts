import { describe, expect, it } from "vitest";
import { arrangeLeader, DrivenNode } from "../../test/raft/support/driven-node.ts";
import { appendAnswer, change, matched } from "../../test/raft/support/messages.ts";

const never = Number.POSITIVE_INFINITY;

describe("RaftNode.tickDueMs", () => {
  it("is the election deadline for a follower, and Infinity for a learner", () => {
    const follower = new DrivenNode({ voters: [1, 2, 3], random: 0.5 });
    expect(follower.node.tickDueMs).toBe(1500);
    const learner = new DrivenNode({ id: 4, voters: [1, 2, 3], learners: [4] });
    expect(learner.node.tickDueMs).toBe(never);
  });

  it("is the next heartbeat for a leader with peers", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.tick(100);
    expect(leader.node.tickDueMs).toBe(leader.nowMs + 100);
    expect(arrangeLeader({ voters: [1] }).node.tickDueMs).toBe(never);
  });

  it("is the check-quorum deadline if that comes first", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.tick(950);
    const dueMs = leader.node.tickDueMs;
    expect(dueMs).toBe(leader.nowMs + 50);
    leader.tick(51);
    expect(leader.status.role).toBe("follower");
  });

  it("is now while a peer needs the commit index or a membership change is in progress", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.tick(100);
    leader.propose("a");
    leader.persist();
    const { last } = leader.status;
    leader.receive(2, appendAnswer({ term: 1, result: matched([last.term, last.index]) }));
    expect(leader.node.tickDueMs).toBe(leader.nowMs);
    leader.tick();
    expect(leader.node.tickDueMs).toBe(leader.nowMs + 100);
    leader.change(change.remove(3));
    expect(leader.node.tickDueMs).toBe(leader.nowMs);
  });

  it("is now if committed entries have not been passed to the driver", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], log: [1, 1, 1], commit: 2, applied: 1 });
    expect(node.node.tickDueMs).toBe(node.nowMs);
    node.tick();
    expect(node.node.tickDueMs).toBe(1000);
  });
});
