import { describe, expect, it } from "vitest";
import { arrangeLeader, DrivenNode } from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  conflict,
  entries,
  entry,
  id,
  inTerm,
  matched,
  type Position,
} from "../../../test/raft/support/messages.ts";
import { InvariantViolation } from "../../base/invariant.ts";

const followerOf = (arranged: object): DrivenNode =>
  new DrivenNode({ id: 1, voters: [1, 2, 3], ...arranged });

describe("onAppendEntries", () => {
  it.each([
    { name: "a gap", entries: [entry([3, 4])], prev: [1, 2] },
    { name: "entries out of order", entries: [entry([3, 4]), entry([3, 3])], prev: [1, 2] },
    { name: "a decreasing term", entries: [entry([3, 3]), entry([2, 4])], prev: [1, 2] },
    { name: "an entry from a later term", entries: [entry([4, 3])], prev: [1, 2] },
    { name: "an entry in term 0", entries: [entry([0, 1])], prev: [0, 0] },
    { name: "a previous entry in term 0", entries: [], prev: [0, 2] },
    { name: "a nonzero term at index 0", entries: [], prev: [3, 0] },
    { name: "a previous entry from a later term", entries: [], prev: [4, 2] },
  ] as const)("drops and counts a request with $name", (request) => {
    const follower = followerOf({ log: [1, 1], term: 3, commit: 2 });
    const message = appendEntries({ term: 3, from: 2, ...request });
    expect(follower.receive(2, message)).toMatchObject({ send: [], sendAfterPersist: [] });
    expect(follower.status).toMatchObject({ droppedMessages: 1, leaderId: undefined });
  });

  it.each([
    { name: "whose leader id is not the sender's", message: appendEntries({ term: 3, from: 3 }) },
    { name: "in term 0", message: appendEntries({ term: 0, from: 2 }) },
  ])("drops a request $name", ({ message }) => {
    const follower = followerOf({ term: message.term });
    expect(follower.receive(2, message).send).toEqual([]);
    expect(follower.status).toMatchObject({ droppedMessages: 1, leaderId: undefined });
  });

  it("ignores a second leader in the same term", () => {
    const follower = followerOf({ term: 3 });
    follower.receive(2, appendEntries({ term: 3, from: 2 }));
    follower.receive(3, appendEntries({ term: 3, from: 3, entries: [entry([3, 1])] }));
    expect(follower.status).toMatchObject({ leaderId: 2, droppedMessages: 1, last: { index: 0 } });
  });

  it("ignores another leader's request for the term in which this node is the leader", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.receive(2, appendEntries({ term: 1, from: 2, prev: [1, 1] }));
    expect(leader.status).toMatchObject({ role: "leader", droppedMessages: 1 });
  });

  it("halts if a leader contradicts a committed entry", () => {
    const previous = appendEntries({ term: 3, from: 2, prev: [2, 2] });
    const follower = followerOf({ log: [1, 1], term: 3, commit: 2 });
    expect(() => follower.receive(2, previous)).toThrow(InvariantViolation);
    const replacing = appendEntries({ term: 3, from: 2, prev: [1, 1], entries: [entry([2, 2])] });
    const other = followerOf({ log: [1, 1], term: 3, commit: 2 });
    expect(() => other.receive(2, replacing)).toThrow(/truncating at 2, committed to 2/);
  });

  it("commits only up to the last entry that the request confirms (§5.3)", () => {
    const follower = followerOf({ log: [1, 1, 1], term: 2 });
    const message = appendEntries({ term: 2, from: 2, prev: [1, 1], commit: 3 });
    expect(follower.receive(2, message).apply).toEqual(entries(1, [1]));
  });

  it.each<{ name: string; log: number[]; prev: Position; hint: [number, number?] }>([
    { name: "the end of its shorter log", log: [1, 1], prev: [3, 9], hint: [3] },
    {
      name: "the conflicting term and its first index",
      log: [1, 2, 2, 2],
      prev: [3, 4],
      hint: [2, 2],
    },
  ])("returns a conflict hint with $name (§5.3)", ({ log, prev, hint }) => {
    const follower = followerOf({ log, term: 4 });
    expect(follower.receive(2, appendEntries({ term: 4, from: 2, prev })).send).toEqual([
      { to: id(2), message: appendAnswer({ term: 4, result: conflict(...hint) }) },
    ]);
  });

  it("never returns a conflict hint that points at a committed index", () => {
    const follower = followerOf({ log: [1, 1, 1, 1], term: 4, commit: 2 });
    const { send } = follower.receive(2, appendEntries({ term: 4, from: 2, prev: [3, 4] }));
    expect(send).toMatchObject([{ message: { result: conflict(3, 1) } }]);
  });

  it("acknowledges new entries only after their batch is durable", () => {
    const follower = followerOf({ log: [1], term: 1 });
    const message = appendEntries({ term: 1, from: 2, prev: [1, 1], entries: [entry([1, 2])] });
    expect(follower.receive(2, message)).toMatchObject({
      send: [],
      append: [entry([1, 2])],
      sendAfterPersist: [{ to: 2, message: { result: matched([1, 2]) } }],
    });
  });

  it("responds to an empty append immediately with its durable index, even while a disk sync hangs", () => {
    const follower = followerOf({ log: [1], term: 1 });
    const first = appendEntries({ term: 1, from: 2, prev: [1, 1], entries: entries(2, [1, 1]) });
    follower.receive(2, first);
    const beat = appendEntries({ term: 1, from: 2, prev: [1, 3], round: 2 });
    expect(follower.receive(2, beat)).toMatchObject({
      send: [{ to: 2, message: { round: 2, result: matched([1, 1]) } }],
      sendAfterPersist: [],
    });
    follower.persist();
    expect(follower.receive(2, beat).send).toMatchObject([
      { message: { result: matched([1, 3]) } },
    ]);
  });

  it("delays its response until the new term is durable", () => {
    const follower = followerOf({ log: [1], term: 1 });
    const beat = appendEntries({ term: 2, from: 2, prev: [1, 1] });
    expect(follower.receive(2, beat)).toMatchObject({
      hardState: { term: 2 },
      send: [],
      sendAfterPersist: [{ to: 2 }],
    });
  });

  it("acknowledges no entries beyond those in the request, even if its log is longer", () => {
    const follower = followerOf({ log: [1, 1, 1], term: 2 });
    const beat = appendEntries({ term: 2, from: 2, prev: [1, 2] });
    expect(follower.receive(2, beat).send).toMatchObject([
      { message: { result: matched([1, 2]) } },
    ]);
  });

  it("does not clear the log for a previous position of (0, 0)", () => {
    const follower = followerOf({ log: [1, 1, 1], term: 2 });
    const beat = appendEntries({ term: 2, from: 2, prev: [0, 0], entries: [entry([1, 1])] });
    expect(follower.receive(2, beat).append).toEqual([]);
    expect(follower.status.last).toMatchObject({ index: 3 });
  });

  it("skips compacted entries, which are already committed", () => {
    const follower = followerOf({ base: [1, 3], log: [1, 2], term: 2 });
    const added = entries(3, [1, 1, 2, 2]);
    const message = appendEntries({ term: 2, from: 2, prev: [1, 2], entries: added });
    expect(follower.receive(2, message)).toMatchObject({
      append: [entry([2, 6])],
      sendAfterPersist: [{ message: { result: matched([2, 6]) } }],
    });
    const below = appendEntries({ term: 2, from: 2, prev: [1, 1], entries: entries(2, [1]) });
    expect(follower.receive(2, below).send).toMatchObject([
      { message: { result: matched([1, 2]) } },
    ]);
  });

  it("halts if a leader contradicts the last compacted entry", () => {
    const follower = followerOf({ base: [1, 3], log: [1], term: 2 });
    const message = appendEntries({ term: 2, from: 2, prev: [1, 2], entries: entries(3, [2]) });
    expect(() => follower.receive(2, message)).toThrow("truncating at 3, committed to 3");
  });

  it("never advertises a higher election timeout than it has persisted", () => {
    const follower = followerOf({ term: 2, promiseMs: 300, options: { electionTimeoutMs: 1000 } });
    const beat = appendEntries({ term: 2, from: 2 });
    expect(follower.receive(2, beat).send).toMatchObject([
      { message: { minElectionTimeoutMs: 300 } },
    ]);
    expect(follower.tick().hardState).toMatchObject({ minElectionTimeoutMs: 1000 });
    expect(follower.receive(2, beat).send).toMatchObject([
      { message: { minElectionTimeoutMs: 300 } },
    ]);
    follower.persist();
    expect(follower.receive(2, beat).send).toMatchObject([
      { message: { minElectionTimeoutMs: 1000 } },
    ]);
  });

  it("abandons its candidacy on hearing from the leader of its term (§5.2)", () => {
    const candidate = followerOf({ term: 1 });
    candidate.tick(1000);
    candidate.receive(2, {
      kind: "preVoteResponse",
      term: inTerm(1),
      campaignTerm: inTerm(2),
      granted: true,
    });
    expect(candidate.status).toMatchObject({ role: "candidate", term: 2 });
    candidate.receive(3, appendEntries({ term: 2, from: 3 }));
    expect(candidate.status).toMatchObject({ role: "follower", leaderId: 3, votedFor: 1 });
  });
});
