import { describe, expect, it } from "vitest";
import { arrangeLeader, DrivenNode } from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  at,
  change,
  inTerm,
  matched,
  requestVote,
} from "../../../test/raft/support/messages.ts";

function acknowledge(leader: DrivenNode, from: number, round: number, index = 1) {
  return leader.receive(from, appendAnswer({ term: 1, round, result: matched([1, index]) }));
}

/** The term 1 leader, with its noop committed and round 1 acknowledged by node 2. */
function readyLeader(options = {}): DrivenNode {
  const leader = arrangeLeader({ voters: [1, 2, 3], options });
  acknowledge(leader, 2, 1);
  return leader;
}

describe("onRead on the leader", () => {
  it("starts a heartbeat round and replies once a majority has acknowledged it (thesis §6.4)", () => {
    const leader = readyLeader();
    expect(leader.read()).toMatchObject({
      replies: [],
      send: [
        { to: 2, message: { round: 2 } },
        { to: 3, message: { round: 2 } },
      ],
    });
    expect(acknowledge(leader, 2, 2).replies).toEqual([
      { kind: "readIndex", requestId: 1, index: 1 },
    ]);
  });

  it("does not confirm a read with a heartbeat round that started before the read arrived", () => {
    const leader = readyLeader();
    leader.tick(100); // round 2 is in flight
    leader.read();
    expect(acknowledge(leader, 2, 2).replies).toEqual([]);
    expect(acknowledge(leader, 2, 3).replies).toHaveLength(1);
  });

  it("batches reads that arrive during a heartbeat round into the next round", () => {
    const leader = readyLeader();
    leader.read();
    expect(leader.read().send).toEqual([]);
    expect(leader.read().send).toEqual([]);
    const first = acknowledge(leader, 2, 2);
    expect(first.replies.map((reply) => reply.requestId)).toEqual([1]);
    expect(first.send).toMatchObject([{ to: 2, message: { round: 3 } }]);
    const second = acknowledge(leader, 2, 3);
    expect(second.replies.map((reply) => reply.requestId)).toEqual([2, 3]);
  });

  it("holds back reads until the noop commits, then confirms them in one heartbeat round", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    expect(leader.read().send).toEqual([]);
    leader.read();
    expect(acknowledge(leader, 2, 1).replies).toEqual([]);
    expect(acknowledge(leader, 2, 2).replies).toEqual([
      { kind: "readIndex", requestId: 1, index: 1 },
      { kind: "readIndex", requestId: 2, index: 1 },
    ]);
  });

  it("returns the commit index from when the read arrived, not from when it was confirmed", () => {
    const leader = readyLeader();
    leader.propose("a");
    leader.persist();
    leader.read();
    expect(acknowledge(leader, 2, 2, 2).replies).toEqual([
      { kind: "readIndex", requestId: 2, index: 1 },
    ]);
    expect(leader.status.commitIndex).toBe(2);
  });

  it("requires a majority in each half of a joint configuration", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3, 4, 5] });
    acknowledge(leader, 2, 1);
    acknowledge(leader, 4, 1);
    leader.change(change.remove(4, 5));
    leader.read();
    expect(acknowledge(leader, 4, 2).replies).toEqual([]);
    expect(acknowledge(leader, 5, 2).replies).toEqual([]);
    expect(acknowledge(leader, 2, 2).replies).toHaveLength(1);
  });

  it("does not count learners toward the majority", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], learners: [4] });
    acknowledge(leader, 2, 1);
    leader.read();
    expect(acknowledge(leader, 4, 2).replies).toEqual([]);
  });

  it("replies immediately if it is the only voter", () => {
    const leader = arrangeLeader({ voters: [1] });
    expect(leader.read().replies).toEqual([{ kind: "readIndex", requestId: 1, index: 1 }]);
  });

  it("refuses reads beyond pendingReadsMax", () => {
    const leader = readyLeader({ pendingReadsMax: 1 });
    leader.read();
    expect(leader.read().replies).toMatchObject([{ refusal: { code: "RATE_LIMITED" } }]);
  });

  it("refuses pending reads when leadership ends", () => {
    const leader = readyLeader();
    leader.read();
    const answer = appendAnswer({ term: 2, result: { kind: "higherTerm" } });
    expect(leader.receive(3, answer).replies).toMatchObject([
      { kind: "refused", requestId: 1, refusal: { code: "LEADER_CHANGED" } },
    ]);
  });
});

describe("onReadIndex", () => {
  const readIndex = (sequence: number, term = 1) =>
    ({ kind: "readIndex", term: inTerm(term), id: { nonce: 99, sequence } }) as const;

  const responses = ({ send }) =>
    send.filter(({ message }) => message.kind === "readIndexResponse");
  const response = {
    to: 3,
    message: { kind: "readIndexResponse", term: 1, id: { nonce: 99, sequence: 5 }, index: 1 },
  };

  it("responds at once if the requester and the leader are a majority", () => {
    expect(responses(readyLeader().receive(3, readIndex(5)))).toEqual([response]);
  });

  it("confirms the read with a round if they are not", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3, 4] });
    for (const id of [2, 3]) acknowledge(leader, id, 1);
    expect(responses(leader.receive(3, readIndex(5)))).toEqual([]);
    expect(responses(acknowledge(leader, 2, 2))).toEqual([]);
    expect(responses(acknowledge(leader, 4, 2))).toEqual([response]);
  });

  it("confirms a request from an earlier term with a round", () => {
    const leader = readyLeader();
    expect(responses(leader.receive(3, readIndex(5, 0)))).toEqual([]);
    expect(responses(acknowledge(leader, 2, 2))).toEqual([response]);
  });

  it("does not respond before the term's noop has committed", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    expect(responses(leader.receive(3, readIndex(5)))).toEqual([]);
  });

  it.each([
    { name: "a follower", leads: false, term: 1 },
    { name: "a leader whose term is earlier than the requester's", leads: true, term: 2 },
  ])("refuses the request on $name", ({ leads, term }) => {
    const node = leads ? readyLeader() : new DrivenNode({ voters: [1, 2, 3], term: 1 });
    expect(node.receive(3, readIndex(5, term)).send).toMatchObject([
      { to: 3, message: { kind: "readIndexResponse", index: undefined } },
    ]);
  });

  it("refuses requests beyond pendingReadsMax", () => {
    const leader = readyLeader({ pendingReadsMax: 1 });
    leader.read();
    expect(leader.receive(3, readIndex(6)).send).toMatchObject([
      { to: 3, message: { id: { sequence: 6 }, index: undefined } },
    ]);
  });
});

describe("onRead on a follower", () => {
  /** A follower of node 2 in term 3. */
  function follower(options = {}): DrivenNode {
    const node = new DrivenNode({ voters: [1, 2, 3], term: 3, options });
    node.receive(2, appendEntries({ term: 3, from: 2 }));
    return node;
  }

  const answer = (sequence: number, index: number | undefined, nonce = 7) =>
    ({
      kind: "readIndexResponse",
      term: inTerm(3),
      id: { nonce, sequence },
      index: index === undefined ? undefined : at(index),
    }) as const;

  it("forwards the read to the leader and returns the leader's read index", () => {
    const node = follower();
    expect(node.read().send).toEqual([
      { to: 2, message: { kind: "readIndex", term: 3, id: { nonce: 7, sequence: 1 } } },
    ]);
    expect(node.receive(2, answer(1, 8)).replies).toEqual([
      { kind: "readIndex", requestId: 1, index: 8 },
    ]);
  });

  it("never reuses a request id, so a late response cannot be mistaken for a retry's response", () => {
    const node = follower();
    node.read();
    node.tick(999);
    expect(node.tick(2).replies).toMatchObject([
      { requestId: 1, refusal: { code: "CLUSTER_UNAVAILABLE" } },
    ]);
    node.receive(2, appendEntries({ term: 3, from: 2 }));
    node.read();
    expect(node.receive(2, answer(1, 8)).replies).toEqual([]);
    expect(node.receive(2, answer(2, 9)).replies).toMatchObject([{ requestId: 2, index: 9 }]);
  });

  it.each([
    { name: "meant for an earlier run of this node", from: 2, nonce: 6 },
    { name: "from a node that was not asked", from: 3, nonce: 7 },
  ])("ignores a response $name", ({ from, nonce }) => {
    const node = follower();
    node.read();
    expect(node.receive(from, answer(1, 8, nonce)).replies).toEqual([]);
  });

  it("ignores a duplicate response", () => {
    const node = follower();
    node.read();
    node.receive(2, answer(1, 8));
    expect(node.receive(2, answer(1, 8)).replies).toEqual([]);
  });

  it("refuses the read if the leader refuses it, leadership changes, or no leader is known", () => {
    const node = follower();
    node.read();
    expect(node.receive(2, answer(1, undefined)).replies).toMatchObject([
      { requestId: 1, refusal: { code: "LEADER_CHANGED" } },
    ]);
    node.read();
    expect(node.receive(3, appendEntries({ term: 4, from: 3 })).replies).toMatchObject([
      { requestId: 2, refusal: { code: "LEADER_CHANGED", leaderId: 3 } },
    ]);
    node.receive(2, requestVote(9, [0, 0], true));
    expect(node.read().replies).toMatchObject([
      { requestId: 3, refusal: { code: "CLUSTER_UNAVAILABLE" } },
    ]);
  });

  it("refuses reads beyond pendingReadsMax", () => {
    const node = follower({ pendingReadsMax: 1 });
    node.read();
    expect(node.read().replies).toMatchObject([{ refusal: { code: "RATE_LIMITED" } }]);
  });
});
