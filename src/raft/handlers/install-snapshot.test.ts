import { describe, expect, it } from "vitest";
import {
  type Arranged,
  arrangeCandidate,
  arrangeLeader,
  configurationOf,
  DrivenNode,
} from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  at,
  conflict,
  entries,
  entry,
  id,
  installed,
  installSnapshot,
  inTerm,
  logId,
  matched,
  noop,
  type Position,
  preVote,
  requestVote,
  voteAnswer,
  wantsChunk,
} from "../../../test/raft/support/messages.ts";
import type { Effects } from "../effects.ts";

/** A follower that has heard from node 2, the leader of its term. */
function arrangeFollower(arranged: Arranged = {}): DrivenNode {
  const follower = new DrivenNode({ term: 3, ...arranged });
  follower.receive(2, installSnapshot({ term: 3, from: 2, label: [1, 1], chunks: [] }));
  return follower;
}

function receiveSnapshot(node: DrivenNode, lastIncluded: Position): Effects {
  const configuration = configurationOf({});
  const requestId = node.nextRequest();
  const fields = { requestId, lastIncluded: logId(lastIncluded), configuration };
  return node.step({ kind: "snapshotReceived", ...fields });
}

describe("onInstallSnapshot", () => {
  it("passes chunks to the driver and counts them as contact with the leader", () => {
    const follower = new DrivenNode({ term: 3, log: [1, 1], commit: 1 });
    follower.nowMs = 900;
    const message = installSnapshot({ term: 3, from: 2, label: [3, 9], chunks: [0, 1] });
    const effects = follower.receive(2, message);
    expect(effects).toMatchObject({
      send: [],
      snapshots: [{ kind: "chunks", from: 2, message }],
      roleChange: { role: "follower", leaderId: 2 },
    });
    expect(follower.tick(999).roleChange).toBeUndefined();
    // Leader stickiness: a node that recently heard from a leader refuses other candidates.
    expect(follower.receive(3, requestVote(4, [3, 9])).send).toEqual([
      { to: id(3), message: voteAnswer(3, false, [1, 2]) },
    ]);
  });

  it("abandons its candidacy in the same term, and persists a later term before responding", () => {
    const candidate = arrangeCandidate({ log: [1] });
    candidate.receive(2, installSnapshot({ term: 2, from: 2, label: [1, 9] }));
    expect(candidate.status).toMatchObject({ role: "follower", leaderId: 2, term: 2 });
    const follower = new DrivenNode({ log: [1], term: 1 });
    const message = installSnapshot({ term: 4, from: 2, label: [1, 1] });
    follower.step({ kind: "tick" });
    const effects = follower.receive(2, message);
    expect(effects.hardState).toMatchObject({ term: 4, votedFor: undefined });
    expect(effects.send).toEqual([]);
  });

  it("rejects a leader from an earlier term and returns its own term", () => {
    const follower = new DrivenNode({ term: 3 });
    const effects = follower.receive(2, installSnapshot({ term: 2, from: 2, label: [1, 9] }));
    expect(effects).toMatchObject({ snapshots: [], roleChange: undefined });
    expect(effects.send).toEqual([{ to: id(2), message: wantsChunk(3, [1, 9], 0) }]);
  });

  it("reports a snapshot as installed, and keeps its log, if the entries are already committed", () => {
    const follower = new DrivenNode({ term: 3, log: [1, 1, 2, 3], commit: 2 });
    const effects = follower.receive(2, installSnapshot({ term: 3, from: 2, label: [1, 2] }));
    expect(effects).toMatchObject({ snapshots: [], resetLog: undefined });
    expect(effects.send).toEqual([{ to: id(2), message: installed(3, [1, 2]) }]);
    expect(follower.status.last).toEqual(logId([3, 4]));
  });

  it("reports a snapshot of committed entries as installed only once those entries are durable", () => {
    const follower = new DrivenNode({ term: 3 });
    const added = entries(1, [3, 3]);
    follower.receive(2, appendEntries({ term: 3, from: 2, entries: added, commit: 2 }));
    const effects = follower.receive(2, installSnapshot({ term: 3, from: 2, label: [3, 2] }));
    expect(effects.send).toEqual([]);
    expect(effects.sendAfterPersist).toEqual([{ to: id(2), message: installed(3, [3, 2]) }]);
  });

  it.each([
    { name: "whose leader id is not the sender's", fields: { leader: 3 } },
    { name: "from a second leader in the same term", fields: { from: 3 } },
    { name: "whose last entry is from a later term than the leader's", fields: { label: [4, 9] } },
    { name: "that includes no entry", fields: { label: [0, 0] } },
    { name: "with a gap between its chunks", fields: { chunks: [0, 2] } },
    { name: "with more chunks than its total", fields: { chunks: [4, 5], totalChunks: 5 } },
    { name: "with a total of zero chunks", fields: { totalChunks: 0, chunks: [] } },
    { name: "with a chunk size of zero", fields: { chunkBytes: 0, chunks: [] } },
  ] as const)("drops a snapshot $name", ({ fields }) => {
    const follower = arrangeFollower({ log: [1], commit: 1 });
    const message = installSnapshot({ term: 3, from: 2, label: [3, 9], ...fields });
    const effects = follower.receive("from" in fields ? fields.from : 2, message);
    expect(effects).toMatchObject({ send: [], sendAfterPersist: [], snapshots: [] });
    expect(follower.status).toMatchObject({ droppedMessages: 1, leaderId: 2 });
  });

  it("drops a snapshot in term 0, which has no leader", () => {
    const follower = new DrivenNode({});
    follower.receive(2, installSnapshot({ term: 0, from: 2, label: [0, 1] }));
    expect(follower.status).toMatchObject({ droppedMessages: 1, leaderId: undefined });
  });
});

describe("onSnapshotProgress", () => {
  const progress = (node: DrivenNode, to: number, label: Position) =>
    node.step({ kind: "snapshotProgress", to: id(to), lastIncluded: logId(label), nextChunk: 4 });

  it("asks the leader for the next chunk in the current term", () => {
    const follower = arrangeFollower({ log: [1], commit: 1 });
    expect(progress(follower, 2, [2, 9]).send).toEqual([
      { to: id(2), message: wantsChunk(3, [2, 9], 4) },
    ]);
  });

  it("sends no progress report to a former leader", () => {
    expect(progress(arrangeFollower({ log: [1], commit: 1 }), 3, [2, 9]).send).toEqual([]);
  });

  it("ends a transfer that appends have made unnecessary", () => {
    const follower = arrangeFollower({ log: [1, 1], commit: 2 });
    expect(progress(follower, 2, [1, 2]).send).toEqual([
      { to: id(2), message: installed(3, [1, 2]) },
    ]);
  });
});

describe("onInstallSnapshotResponse", () => {
  it("passes a current-term response to the driver even if the peer no longer needs a snapshot", () => {
    const leader = arrangeLeader({ log: [1] });
    const message = wantsChunk(2, [1, 1], 3);
    expect(leader.receive(2, message).snapshots).toEqual([{ kind: "answer", from: 2, message }]);
  });

  it("counts the response as contact for check-quorum, but not as confirming a heartbeat round", () => {
    const leader = arrangeLeader({ log: [1] });
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 2]) }));
    leader.nowMs += 900;
    leader.read();
    expect(leader.receive(2, installed(2, [1, 1])).replies).toEqual([]);
    expect(leader.tick(900).roleChange).toBeUndefined();
  });

  it("steps down on a response from a later term and ignores one from an earlier term", () => {
    const leader = arrangeLeader({ log: [1] });
    expect(leader.receive(2, installed(1, [1, 1])).snapshots).toEqual([]);
    leader.receive(2, wantsChunk(3, [1, 1], 0));
    expect(leader.status).toMatchObject({ role: "follower", term: 3 });
  });
});

describe("onSnapshotReceived", () => {
  it("resets a log that ends before the snapshot (paper §7)", () => {
    const follower = arrangeFollower({ log: [1, 1], commit: 1 });
    const effects = receiveSnapshot(follower, [3, 9]);
    expect(effects).toMatchObject({ resetLog: { term: 3, index: 9 }, append: [], apply: [] });
    expect(effects.replies).toEqual([
      { kind: "installed", requestId: 1, lastIncluded: logId([3, 9]) },
    ]);
    expect(follower.status).toMatchObject({
      base: logId([3, 9]),
      last: logId([3, 9]),
      commitIndex: 9,
      appliedIndex: 9,
      durableIndex: 9,
      role: "follower",
      leaderId: 2,
    });
    expect([...effects.send, ...effects.sendAfterPersist]).toEqual([
      { to: id(2), message: installed(3, [3, 9]) },
    ]);
  });

  it("discards a log that conflicts with the snapshot's last entry (Figure 13)", () => {
    const follower = arrangeFollower({ log: [1, 2, 2, 2], commit: 1 });
    expect(receiveSnapshot(follower, [3, 3]).resetLog).toEqual(logId([3, 3]));
    expect(follower.status.last).toEqual(logId([3, 3]));
  });

  it("keeps and applies only the entries after the snapshot if the log matches its last entry", () => {
    const follower = arrangeFollower({ log: [1, 2, 2, 2], commit: 1 });
    expect(receiveSnapshot(follower, [2, 3]).resetLog).toBeUndefined();
    expect(follower.status).toMatchObject({
      base: logId([0, 0]),
      last: logId([2, 4]),
      commitIndex: 3,
      appliedIndex: 3,
    });
    const beat = appendEntries({ term: 3, from: 2, prev: [2, 4], commit: 4 });
    expect(follower.receive(2, beat).apply).toEqual(entries(4, [2]));
  });

  it("responds immediately if the log is kept, even while a log write is pending", () => {
    const follower = arrangeFollower({ log: [1], commit: 1 });
    const added = entries(2, [3, 3, 3]);
    follower.receive(2, appendEntries({ ...rest, prev: [1, 1], entries: added }));
    expect(follower.status.durableIndex).toBe(1);
    // The durable snapshot already covers the entries of the pending write.
    expect(receiveSnapshot(follower, [3, 3]).send).toEqual([
      { to: id(2), message: installed(3, [3, 3]) },
    ]);
    const beat = follower.receive(2, appendEntries({ ...rest, prev: [3, 3] }));
    expect(beat.send).toMatchObject([{ message: { result: matched([3, 3]) } }]);
    // Entries after the snapshot become durable only when the write completes.
    const later = follower.receive(2, appendEntries({ ...rest, prev: [3, 4] }));
    expect(later.send).toMatchObject([{ message: { result: matched([3, 3]) } }]);
    expect(follower.status).toMatchObject({ durableIndex: 3, last: logId([3, 4]) });
  });

  it("refuses a snapshot of already committed entries and notifies the leader", () => {
    const follower = arrangeFollower({ log: [1, 1, 1], commit: 3, applied: 1 });
    const effects = receiveSnapshot(follower, [1, 2]);
    expect(effects.replies).toMatchObject([{ refusal: { code: "INVALID_REQUEST" } }]);
    expect(effects).toMatchObject({ resetLog: undefined });
    expect(effects.send).toEqual([{ to: id(2), message: installed(3, [1, 2]) }]);
    expect(follower.status).toMatchObject({ appliedIndex: 1, last: logId([1, 3]) });
  });

  it("refuses a snapshot on a leader, which already has every committed entry", () => {
    const leader = arrangeLeader({ log: [1, 1, 1], commit: 1 });
    expect(receiveSnapshot(leader, [1, 3])).toMatchObject({
      replies: [{ kind: "refused" }],
      send: [],
      sendAfterPersist: [],
    });
    expect(leader.status).toMatchObject({ role: "leader", commitIndex: 1 });
  });

  it("installs the snapshot on a candidate, which continues from the snapshot's last entry", () => {
    const candidate = arrangeCandidate({ log: [1], voters: [1, 2, 3] });
    expect(receiveSnapshot(candidate, [1, 9]).replies).toMatchObject([{ kind: "installed" }]);
    const elected = candidate.receive(2, voteAnswer(2, true));
    expect(elected.append).toEqual([noop([2, 10])]);
    expect(elected.send).toMatchObject([
      { message: { prev: { term: 1, index: 9 }, entries: [{ index: 10 }] } },
      { message: { prev: { term: 1, index: 9 } } },
    ]);
    expect(candidate.status.uncommittedBytes).toBe(32);
    candidate.persist();
    candidate.receive(2, appendAnswer({ term: 2, result: matched([2, 10]) }));
    expect(candidate.status).toMatchObject({ commitIndex: 10, uncommittedBytes: 0 });
  });

  it("does not let a pending write mark entries durable after a log reset", () => {
    const follower = arrangeFollower({ log: [1], commit: 1 });
    // Batch 1 writes entries 2 to 4. The term 5 leader has different entries there and sends a
    // snapshot.
    const replaced = entries(2, [3, 3, 3]);
    const wrote = follower.receive(2, appendEntries({ ...rest, prev: [1, 1], entries: replaced }));
    follower.receive(3, installSnapshot({ term: 5, from: 3, label: [4, 3] }));
    receiveSnapshot(follower, [4, 3]);
    const next = appendEntries({ term: 5, from: 3, prev: [4, 3], entries: entries(4, [5]) });
    follower.receive(3, next);
    follower.step({ kind: "persisted", batch: wrote.batch });
    expect(follower.status).toMatchObject({ last: logId([5, 4]), durableIndex: 3 });
    follower.persist();
    expect(follower.status.durableIndex).toBe(4);
  });

  it("halts if the snapshot is from a term that this node has not reached", () => {
    expect(() => receiveSnapshot(arrangeFollower(), [4, 9])).toThrow("received in term 3");
  });

  it("keeps pending reads that were forwarded to the leader", () => {
    const follower = arrangeFollower();
    const asked = follower.read().send[0]?.message;
    if (asked?.kind !== "readIndex") throw new Error("no read index was requested");
    receiveSnapshot(follower, [3, 9]);
    const answer = {
      kind: "readIndexResponse",
      term: inTerm(3),
      id: asked.id,
      index: at(9),
    } as const;
    expect(follower.receive(2, answer).replies).toMatchObject([{ kind: "readIndex", index: 9 }]);
  });
});

describe("a node whose log starts after a snapshot", () => {
  /** A follower that installed a snapshot at (3, 9) and has no later entries. */
  function afterSnapshot(): DrivenNode {
    const follower = arrangeFollower();
    receiveSnapshot(follower, [3, 9]);
    follower.persist();
    return follower;
  }

  it("accepts the first entry after the snapshot, using the snapshot's term for the consistency check", () => {
    const follower = afterSnapshot();
    const added = entries(10, [3]);
    const effects = follower.receive(2, appendEntries({ ...rest, prev: [3, 9], entries: added }));
    expect(effects.append).toEqual(added);
  });

  it("skips appended entries that the snapshot already covers", () => {
    const overlapping = entries(8, [3, 3, 3, 3]);
    const message = appendEntries({ ...rest, prev: [3, 7], entries: overlapping, commit: 11 });
    const effects = afterSnapshot().receive(2, message);
    expect(effects.append).toEqual(overlapping.slice(2));
    expect(effects.apply).toEqual(overlapping.slice(2));
  });

  it.each([
    { name: "ends below the base", prev: [3, 5] as Position, added: entries(6, [3, 3]), match: 7 },
    { name: "is a heartbeat below the base", prev: [3, 5] as Position, added: [], match: 5 },
  ])("acknowledges nothing beyond the end of a request that $name", ({ prev, added, match }) => {
    const effects = afterSnapshot().receive(2, appendEntries({ ...rest, prev, entries: added }));
    expect(effects).toMatchObject({ append: [] });
    expect(effects.send).toMatchObject([
      { message: { result: { kind: "success", lastMatch: { term: 3, index: match } } } },
    ]);
  });

  it("asks for the entries right after the snapshot when a request would leave a gap", () => {
    const effects = afterSnapshot().receive(2, appendEntries({ ...rest, prev: [3, 12] }));
    expect(effects.send).toMatchObject([{ message: { result: conflict(10) } }]);
  });

  it("halts if a leader contradicts the snapshot's last entry (§5.4)", () => {
    const other = appendEntries({ ...rest, prev: [2, 9] });
    expect(() => afterSnapshot().receive(2, other)).toThrow("committed index 9");
    const within = appendEntries({ ...rest, prev: [2, 8], entries: [entry([2, 9])] });
    expect(() => afterSnapshot().receive(2, within)).toThrow("truncating at 9");
  });

  it("denies its vote to candidates whose logs are behind the snapshot's last entry (§5.4.1)", () => {
    for (const [last, granted] of [
      [[3, 8], false],
      [[2, 99], false],
      [[3, 9], true],
    ] as const) {
      const voter = afterSnapshot();
      voter.nowMs += 5000;
      const answers = voter.receive(3, preVote(4, last)).send;
      expect(answers).toMatchObject([{ message: { granted } }]);
    }
  });

  it("campaigns with the snapshot's last entry as its log position", () => {
    const follower = afterSnapshot();
    expect(follower.tick(2000).send).toMatchObject([
      { message: { kind: "preVote", lastLog: { term: 3, index: 9 } } },
      {},
    ]);
  });
});

const rest = { term: 3, from: 2 };
