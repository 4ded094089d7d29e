import { describe, expect, it } from "vitest";
import {
  arrangeCandidate,
  arrangeLeader,
  DrivenNode,
  setupOf,
} from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  at,
  change,
  changeEntry,
  entries,
  matched,
  requestVote,
} from "../../../test/raft/support/messages.ts";
import { RaftNode } from "../raft-node.ts";

describe("onTick", () => {
  it.each([
    { random: 0, deadlineMs: 1000 },
    { random: 0.5, deadlineMs: 1500 },
    { random: 0.999, deadlineMs: 1999 },
  ])("campaigns after a random timeout in [t, 2t): $random gives $deadlineMs ms (§5.2)", (c) => {
    const node = new DrivenNode({ voters: [1, 2, 3], random: c.random });
    node.tick(c.deadlineMs - 1);
    expect(node.status.role).toBe("follower");
    node.tick(1);
    expect(node.status.role).toBe("preCandidate");
  });

  it("restarts the election timer whenever it hears from the leader", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], term: 1 });
    for (let beat = 0; beat < 5; beat++) {
      node.tick(900);
      node.receive(2, appendEntries({ term: 1, from: 2 }));
    }
    expect(node.status.role).toBe("follower");
    node.tick(1000);
    expect(node.status.role).toBe("preCandidate");
  });

  it("does not restart the election timer when a rejected candidate raises the term", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], log: [5], term: 5 });
    node.nowMs = 999;
    node.receive(2, requestVote(6, [1, 1], true)); // refused because the candidate's log is behind
    node.tick(1);
    expect(node.status).toMatchObject({ role: "preCandidate", term: 6 });
  });

  it("returns to pre-vote when an election times out", () => {
    const candidate = arrangeCandidate({ voters: [1, 2, 3] });
    expect(candidate.tick(1000).send).toMatchObject([
      { to: 2, message: { kind: "preVote", term: 2 } },
      { to: 3, message: { kind: "preVote", term: 2 } },
    ]);
    expect(candidate.status).toMatchObject({ role: "preCandidate", term: 1 });
  });

  it("never campaigns as a learner", () => {
    const node = new DrivenNode({ id: 4, voters: [1, 2, 3], learners: [4] });
    node.tick(100_000);
    expect(node.status).toMatchObject({ role: "learner", term: 0 });
  });

  it("waits for the election timeout if an uncommitted change made it the only voter", () => {
    const removal = changeEntry([1, 1], change.remove(2));
    const setup = setupOf({ voters: [1, 2], log: [1] });
    const uncommitted = new RaftNode({ ...setup, tail: [removal] });
    uncommitted.step({ kind: "tick", nowMs: 999 });
    expect(uncommitted.status()).toMatchObject({ role: "follower", changeOutstanding: true });
    uncommitted.step({ kind: "tick", nowMs: 1000 });
    expect(uncommitted.status().role).toBe("candidate");
    const committed = new RaftNode({ ...setup, tail: [removal], commitIndex: at(1) });
    committed.step({ kind: "tick", nowMs: 0 });
    expect(committed.status().role).toBe("candidate");
  });

  it("campaigns immediately as the only voter", () => {
    const node = new DrivenNode({ voters: [1], nowMs: 50 });
    expect(node.tick().hardState).toMatchObject({ term: 1, votedFor: 1 });
  });

  it("reports which peers were still responding when it lost its quorum", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3, 4, 5] });
    leader.nowMs += 600;
    leader.receive(4, appendAnswer({ term: 1, result: matched([1, 1]) }));
    expect(leader.tick(600).roleChange).toMatchObject({
      role: "follower",
      code: "quorumLost",
      reason: "no majority heard from within 1000 ms: only 4 responded",
    });
  });

  it("sends heartbeats once per interval, not on every tick", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    expect(leader.tick(99).send).toEqual([]);
    expect(leader.tick(1).send).toHaveLength(2);
    expect(leader.tick(99).send).toEqual([]);
  });

  it("steps down after an election timeout without hearing from a majority", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3, 4, 5] });
    leader.nowMs += 500;
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    leader.tick(500);
    expect(leader.status.role).toBe("leader");
    leader.tick(1);
    expect(leader.status).toMatchObject({ role: "follower", term: 1, leaderId: undefined });
  });

  it("checks the quorum in each half of a joint configuration", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], outgoing: [1, 4, 5] });
    leader.nowMs += 1000;
    for (const peer of [2, 3]) {
      leader.receive(peer, appendAnswer({ term: 1, result: matched([1, 1]) }));
    }
    leader.tick(1);
    expect(leader.status.role).toBe("follower");
  });

  it("does not count learners in check-quorum", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], learners: [4, 5] });
    leader.nowMs += 1000;
    for (const peer of [4, 5]) {
      leader.receive(peer, appendAnswer({ term: 1, result: matched([1, 1]) }));
    }
    leader.tick(1);
    expect(leader.status.role).toBe("follower");
  });

  it("can vote for another node immediately after stepping down", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.tick(1001);
    expect(leader.receive(3, requestVote(2, [1, 1])).sendAfterPersist).toMatchObject([
      { to: 3, message: { granted: true } },
    ]);
  });

  it("delivers committed but unapplied entries for applying after startup", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], log: [1, 1, 1], commit: 2, applied: 1 });
    expect(node.tick().apply).toEqual(entries(2, [1]));
    expect(node.tick().apply).toEqual([]);
  });

  it("persists a lowered election timeout only after the previous, longer timeout has elapsed", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], promiseMs: 3000, random: 0.9 });
    node.receive(2, appendEntries({ term: 1, from: 2 }));
    node.persist();
    expect(node.tick(2999).hardState).toBeUndefined();
    expect(node.tick(1).hardState).toEqual({
      term: 1,
      votedFor: undefined,
      minElectionTimeoutMs: 1000,
    });
    expect(node.tick(1).hardState).toBeUndefined();
  });

  it("keeps the previous, longer election timeout in hard state writes until it has elapsed", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], promiseMs: 3000 });
    expect(node.receive(2, appendEntries({ term: 4, from: 2 })).hardState).toEqual({
      term: 4,
      votedFor: undefined,
      minElectionTimeoutMs: 3000,
    });
  });

  it("advertises a lowered election timeout immediately while still honoring the previous one", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], term: 1, promiseMs: 3000 });
    const { send } = node.receive(2, appendEntries({ term: 1, from: 2 }));
    expect(send).toMatchObject([{ message: { minElectionTimeoutMs: 1000 } }]);
    node.nowMs = 2999;
    node.tick();
    expect(node.status.role).toBe("follower");
  });
});
