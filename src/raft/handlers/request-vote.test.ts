import { describe, expect, it } from "vitest";
import {
  arrangeCandidate,
  arrangeLeader,
  DrivenNode,
} from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  effects,
  id,
  inTerm,
  matched,
  type Position,
  preVote,
  preVoteAnswer,
  requestVote,
  voteAnswer,
} from "../../../test/raft/support/messages.ts";

/** A follower in term 3 that has not heard from a leader for a long time. */
function idleFollower(arranged = {}): DrivenNode {
  const node = new DrivenNode({ voters: [1, 2, 3], log: [1, 2], term: 3, ...arranged });
  node.nowMs = 5000;
  return node;
}

/** A follower in term 3 that hears from leader 2 at 5,000 ms. */
function loyalFollower(arranged = {}): DrivenNode {
  const node = idleFollower(arranged);
  node.receive(2, appendEntries({ term: 3, from: 2, prev: [2, 2] }));
  return node;
}

describe("onRequestVote", () => {
  it("persists the term and vote before sending the vote", () => {
    const node = idleFollower();
    expect(node.receive(2, requestVote(4, [2, 2]))).toEqual(
      effects({
        batch: 1 as never,
        hardState: { term: inTerm(4), votedFor: id(2), minElectionTimeoutMs: 1000 },
        sendAfterPersist: [{ to: id(2), message: voteAnswer(4, true, [2, 2]) }],
        roleChange: {
          role: "follower",
          term: inTerm(4),
          leaderId: undefined,
          code: "higherTerm",
          reason: "node 2 is campaigning in term 4",
        },
      }),
    );
  });

  it("grants one vote per term, even across a restart", () => {
    const node = idleFollower();
    node.receive(2, requestVote(4, [2, 2]));
    expect(node.receive(3, requestVote(4, [2, 2]))).toMatchObject({
      hardState: undefined,
      sendAfterPersist: [{ to: 3, message: { granted: false } }],
    });
    const restarted = idleFollower({ term: 4, votedFor: 2 });
    expect(restarted.receive(3, requestVote(4, [9, 9])).send).toMatchObject([
      { to: 3, message: { granted: false, term: 4 } },
    ]);
  });

  it("repeats its vote for the same candidate, even across a restart", () => {
    const restarted = new DrivenNode({ voters: [1, 2, 3], log: [1, 2], term: 4, votedFor: 2 });
    expect(restarted.receive(2, requestVote(4, [2, 2]))).toEqual(
      effects({ send: [{ to: id(2), message: voteAnswer(4, true, [2, 2]) }] }),
    );
  });

  it("holds a repeated vote until the first is durable", () => {
    const node = idleFollower();
    node.receive(2, requestVote(4, [2, 2]));
    expect(node.receive(2, requestVote(4, [2, 2]))).toMatchObject({
      send: [],
      sendAfterPersist: [{ to: 2, message: { granted: true } }],
    });
  });

  it.each<{ name: string; lastLog: Position; granted: boolean }>([
    { name: "an equal log", lastLog: [2, 2], granted: true },
    { name: "a longer log with the same last term", lastLog: [2, 3], granted: true },
    { name: "a shorter log with a later last term", lastLog: [3, 1], granted: true },
    { name: "a shorter log with the same last term", lastLog: [2, 1], granted: false },
    { name: "a longer log with an earlier last term", lastLog: [1, 9], granted: false },
  ])("responds with granted=$granted to $name (§5.4.1)", ({ lastLog, granted }) => {
    const node = idleFollower();
    const step = node.receive(2, requestVote(4, lastLog));
    expect(step.sendAfterPersist).toMatchObject([{ message: { term: 4, granted } }]);
    expect(step.hardState).toMatchObject({ term: 4, votedFor: granted ? 2 : undefined });
  });

  it("rejects a request from an earlier term and returns its own term", () => {
    const node = idleFollower();
    expect(node.receive(2, requestVote(2, [9, 9]))).toEqual(
      effects({ send: [{ to: id(2), message: voteAnswer(3, false, [2, 2]) }] }),
    );
  });

  it("grants no vote in term 0, which has no election", () => {
    const node = idleFollower({ log: [], term: 0 });
    expect(node.receive(2, requestVote(0, [0, 0])).hardState).toBeUndefined();
    expect(node.status.votedFor).toBeUndefined();
  });

  it("refuses other candidates for a minimum election timeout after hearing from a leader", () => {
    const node = loyalFollower();
    node.nowMs += 999;
    expect(node.receive(3, requestVote(9, [9, 9]))).toEqual(
      effects({ send: [{ to: id(3), message: voteAnswer(3, false, [2, 2]) }] }),
    );
    node.nowMs += 1;
    expect(node.receive(3, requestVote(9, [9, 9])).sendAfterPersist).toMatchObject([
      { message: { term: 9, granted: true } },
    ]);
  });

  it.each([
    { name: "a vote request", message: requestVote(4, [1, 1]) },
    { name: "a pre-vote", message: preVote(5, [1, 1]) },
    { name: "an append from an earlier term", message: appendEntries({ term: 2, from: 2 }) },
    { name: "an append response", message: appendAnswer({ term: 3, result: matched([1, 1]) }) },
  ])("does not count $name as contact with a leader", ({ message }) => {
    const node = idleFollower();
    node.receive(2, message);
    expect(node.receive(3, requestVote(9, [9, 9])).sendAfterPersist).toMatchObject([
      { message: { granted: true } },
    ]);
  });

  it("ignores leader stickiness for a leadership transfer", () => {
    const node = loyalFollower();
    expect(node.receive(3, requestVote(4, [2, 2], true)).sendAfterPersist).toMatchObject([
      { message: { term: 4, granted: true } },
    ]);
  });

  it("does not apply leader stickiness when its current leader campaigns again", () => {
    const node = loyalFollower();
    expect(node.receive(2, preVote(4, [2, 2])).send).toMatchObject([
      { message: { granted: true } },
    ]);
    expect(node.receive(2, requestVote(4, [2, 2])).sendAfterPersist).toMatchObject([
      { message: { granted: true } },
    ]);
  });

  it("treats startup as recent contact with a leader", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], term: 3, nowMs: 100 });
    node.nowMs = 1099;
    expect(node.receive(2, requestVote(4, [2, 2])).send).toMatchObject([
      { message: { granted: false, term: 3 } },
    ]);
    node.nowMs = 1100;
    expect(node.receive(2, requestVote(4, [2, 2])).sendAfterPersist).toMatchObject([
      { message: { granted: true } },
    ]);
  });

  it("refuses votes after a restart until the longer election timeout it promised earlier has elapsed", () => {
    const node = new DrivenNode({ voters: [1, 2, 3], term: 3, promiseMs: 3000 });
    for (const nowMs of [1500, 2999]) {
      node.nowMs = nowMs;
      node.tick();
      expect(node.receive(2, requestVote(9, [9, 9])).send).toMatchObject([
        { message: { granted: false } },
      ]);
    }
    node.nowMs = 3000;
    expect(node.receive(2, requestVote(9, [9, 9])).sendAfterPersist).toMatchObject([
      { message: { granted: true } },
    ]);
  });

  it("votes even as a learner, since the candidate may know of its promotion", () => {
    const node = idleFollower({ voters: [2, 3], learners: [1] });
    expect(node.receive(2, requestVote(4, [2, 2])).sendAfterPersist).toMatchObject([
      { message: { granted: true } },
    ]);
    expect(node.status.role).toBe("learner");
  });

  it("stops requesting pre-votes after voting for another node", () => {
    const node = idleFollower();
    node.tick();
    expect(node.status.role).toBe("preCandidate");
    node.receive(2, requestVote(3, [2, 2]));
    expect(node.status).toMatchObject({ role: "follower", votedFor: 2, term: 3 });
  });

  it("refuses the vote and keeps its term if it is a leader with a responsive quorum", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    leader.nowMs += 999;
    expect(leader.receive(3, requestVote(7, [9, 9])).send).toMatchObject([
      { to: 3, message: { granted: false, term: 1 } },
    ]);
    expect(leader.status).toMatchObject({ role: "leader", term: 1 });
  });

  it("grants the vote if it is a leader that has lost its quorum", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.nowMs += 1001;
    expect(leader.receive(3, requestVote(7, [9, 9])).sendAfterPersist).toMatchObject([
      { to: 3, message: { granted: true, term: 7 } },
    ]);
    expect(leader.status).toMatchObject({ role: "follower", term: 7 });
  });
});

describe("onPreVote", () => {
  it("grants a pre-vote without changing its term or any other state (thesis §9.6)", () => {
    const node = idleFollower();
    const before = node.status;
    expect(node.receive(2, preVote(4, [2, 2]))).toEqual(
      effects({
        send: [{ to: id(2), message: preVoteAnswer({ term: 3, campaignTerm: 4, granted: true }) }],
      }),
    );
    expect(node.status).toEqual(before);
  });

  it.each<{ name: string; node: () => DrivenNode; term: number; lastLog: Position }>([
    { name: "for a term that is not higher", node: idleFollower, term: 3, lastLog: [9, 9] },
    { name: "for a log that is behind", node: idleFollower, term: 4, lastLog: [2, 1] },
    { name: "while in contact with a leader", node: loyalFollower, term: 9, lastLog: [9, 9] },
  ])("refuses a pre-vote $name and returns its own term", ({ node, term, lastLog }) => {
    expect(node().receive(3, preVote(term, lastLog)).send).toEqual([
      { to: id(3), message: preVoteAnswer({ term: 3, campaignTerm: term, granted: false }) },
    ]);
  });

  it.each([
    { name: "a higher id", from: 3, lastLog: [2, 2] as const, role: "follower" },
    { name: "a longer log", from: 1, lastLog: [2, 3] as const, role: "follower" },
    { name: "a lower id", from: 1, lastLog: [2, 2] as const, role: "preCandidate" },
    { name: "a shorter log", from: 3, lastLog: [2, 1] as const, role: "preCandidate" },
  ])("breaks a pre-vote tie against a rival with $name", ({ from, lastLog, role }) => {
    const node = idleFollower({ id: 2 });
    node.tick();
    node.receive(from, preVote(4, lastLog));
    expect(node.status.role).toBe(role);
  });

  it("yields to a rival for one heartbeat interval rather than for an election timeout", () => {
    const node = idleFollower({ id: 2, options: { heartbeatIntervalMs: 100 } });
    node.tick();
    node.receive(3, preVote(4, [2, 2]));
    node.tick(99);
    expect(node.status.role).toBe("follower");
    node.tick(1);
    expect(node.status.role).toBe("preCandidate");
  });

  it("delays its own campaign after granting a pre-vote", () => {
    const node = idleFollower({ options: { heartbeatIntervalMs: 100 } });
    node.receive(2, preVote(4, [2, 2]));
    node.tick(99);
    expect(node.status.role).toBe("follower");
    node.tick(1);
    expect(node.status.role).toBe("preCandidate");
  });

  it("does not delay its own campaign after refusing a pre-vote", () => {
    const node = idleFollower();
    node.receive(2, preVote(4, [2, 1]));
    node.tick();
    expect(node.status.role).toBe("preCandidate");
  });

  it("grants pre-votes to several nodes in one term", () => {
    const node = idleFollower();
    node.receive(2, preVote(4, [2, 2]));
    expect(node.receive(3, preVote(4, [2, 2])).send).toMatchObject([
      { message: { granted: true } },
    ]);
  });
});

describe("a candidate receiving vote responses", () => {
  it("adopts the term from a rejection before campaigning again", () => {
    const node = idleFollower();
    node.tick();
    const step = node.receive(2, preVoteAnswer({ term: 8, campaignTerm: 4, granted: false }));
    expect(step.hardState).toMatchObject({ term: 8, votedFor: undefined });
    expect(node.status).toMatchObject({ role: "follower", term: 8 });
    expect(node.tick(1000)).toMatchObject({
      send: [],
      sendAfterPersist: [
        { to: 2, message: { kind: "preVote", term: 9 } },
        { to: 3, message: { kind: "preVote", term: 9 } },
      ],
    });
  });

  it("ignores a response to an earlier campaign", () => {
    const node = idleFollower();
    node.tick();
    node.receive(2, preVoteAnswer({ term: 2, campaignTerm: 3, granted: true }));
    expect(node.status.role).toBe("preCandidate");
    const candidate = arrangeCandidate({ voters: [1, 2, 3], term: 5 });
    candidate.receive(2, voteAnswer(5, true));
    expect(candidate.status).toMatchObject({ role: "candidate", term: 6 });
  });

  it("counts its own vote only once it is durable", () => {
    const lone = new DrivenNode({ voters: [1] });
    lone.tick();
    expect(lone.status).toMatchObject({ role: "candidate", term: 1 });
    lone.persist();
    expect(lone.status.role).toBe("leader");
  });

  it("counts each voter once and ignores learners", () => {
    const candidate = arrangeCandidate({ voters: [1, 2, 3, 4, 5], learners: [6] });
    candidate.receive(2, voteAnswer(1, true));
    candidate.receive(2, voteAnswer(1, true));
    candidate.receive(6, voteAnswer(1, true));
    expect(candidate.status.role).toBe("candidate");
    candidate.receive(3, voteAnswer(1, true));
    expect(candidate.status.role).toBe("leader");
  });

  it("requires a majority in each half of a joint configuration (§6)", () => {
    const candidate = arrangeCandidate({ voters: [1, 2, 3], outgoing: [1, 4, 5] });
    candidate.receive(2, voteAnswer(1, true));
    candidate.receive(3, voteAnswer(1, true));
    expect(candidate.status.role).toBe("candidate");
    candidate.receive(5, voteAnswer(1, true));
    expect(candidate.status.role).toBe("leader");
  });

  it("campaigns again quickly after a split vote", () => {
    const candidate = arrangeCandidate({ voters: [1, 2, 3], random: 0.5 });
    const { term } = candidate.status;
    candidate.receive(2, requestVote(term, [0, 0]));
    candidate.tick(299);
    expect(candidate.status.role).toBe("candidate");
    candidate.tick(1);
    expect(candidate.status).toMatchObject({ role: "preCandidate", term });
  });

  it("becomes a follower and restarts its election timer after a majority refuses to vote for it", () => {
    const candidate = arrangeCandidate({ voters: [1, 2, 3] });
    candidate.receive(2, voteAnswer(1, false));
    candidate.receive(3, voteAnswer(1, false));
    expect(candidate.status).toMatchObject({ role: "follower", term: 1, leaderId: undefined });
    candidate.tick(999);
    expect(candidate.status.role).toBe("follower");
  });
});
