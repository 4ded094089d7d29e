import { describe, expect, it } from "vitest";
import { arrangeLeader, type DrivenNode } from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  conflict,
  id,
  logId,
  matched,
  type Position,
} from "../../../test/raft/support/messages.ts";

/** A term 2 leader whose log is (1, 6), (1, 7) and its noop. Peer 2 needs compacted entries. */
function arrangeSending(): DrivenNode {
  const leader = arrangeLeader({ base: [1, 5], log: [1, 1] });
  const effects = leader.receive(2, appendAnswer({ term: 2, result: conflict(3) }));
  expect(effects.snapshots).toEqual([{ kind: "send", peer: id(2) }]);
  return leader;
}

function sent(leader: DrivenNode, label: Position | undefined) {
  const lastIncluded = label === undefined ? undefined : logId(label);
  return leader.step({ kind: "snapshotSent", peer: id(2), lastIncluded });
}

/** Delivers a response to the latest heartbeat, which was sent at the log base. */
function answerHeartbeat(leader: DrivenNode, afterMs: number) {
  leader.tick(afterMs);
  return leader.receive(2, appendAnswer({ term: 2, round: 2, result: conflict(3) }));
}

describe("onSnapshotSent", () => {
  it.each([
    {
      name: "after the snapshot's last entry",
      label: [1, 6] as Position,
      prev: [1, 6] as Position,
    },
    {
      name: "after the log base if it has moved past the snapshot",
      label: [1, 3] as Position,
      prev: [1, 5] as Position,
    },
  ])("sends the next probe $name", ({ label, prev }) => {
    const leader = arrangeSending();
    expect(sent(leader, label).send).toMatchObject([
      { to: 2, message: { prev: logId(prev), entries: range(prev[1] + 1, 8) } },
    ]);
    expect(leader.status.peers[0]).toMatchObject({ state: "probe", nextIndex: prev[1] + 1 });
  });

  it("sends another snapshot if the peer still needs compacted entries", () => {
    const leader = arrangeSending();
    sent(leader, [1, 3]);
    const answer = appendAnswer({ term: 2, result: conflict(4) });
    expect(leader.receive(2, answer).snapshots).toEqual([{ kind: "send", peer: id(2) }]);
    expect(leader.receive(2, answer).snapshots).toEqual([]);
  });

  it("retries a failed transfer once an election timeout has passed and the peer responds", () => {
    const leader = arrangeSending();
    expect(sent(leader, undefined)).toMatchObject({ send: [], snapshots: [] });
    for (const afterMs of [1, 400, 400]) {
      expect(answerHeartbeat(leader, afterMs).snapshots).toEqual([]);
    }
    expect(leader.propose("a").snapshots).toEqual([]);
    expect(answerHeartbeat(leader, 200).snapshots).toEqual([{ kind: "send", peer: id(2) }]);
    expect(answerHeartbeat(leader, 900).snapshots).toEqual([]); // only one transfer at a time
  });

  it("does not retry while the peer is unresponsive", () => {
    const leader = arrangeSending();
    sent(leader, undefined);
    leader.step({ kind: "unreachable", peer: id(2) });
    for (let beat = 0; beat < 20; beat++) {
      leader.receive(3, appendAnswer({ term: 2, result: matched([2, 8]) }));
      expect(leader.tick(100).snapshots).toEqual([]);
    }
    expect(leader.status.peers[0]).toMatchObject({ state: "snapshot" });
  });

  it("resumes appends if the peer catches up to the compaction point some other way", () => {
    const leader = arrangeSending();
    const behind = appendAnswer({ term: 2, result: matched([1, 4]) });
    expect(leader.receive(2, behind)).toMatchObject({ send: [], snapshots: [] });
    expect(leader.status.peers[0]).toMatchObject({ state: "snapshot", matchIndex: 4 });
    const reached = appendAnswer({ term: 2, result: matched([1, 6]) });
    expect(leader.receive(2, reached).send).toMatchObject([
      { message: { prev: { index: 8 }, entries: [] } },
    ]);
    expect(leader.receive(2, appendAnswer({ term: 2, result: conflict(7) })).send).toMatchObject([
      { message: { prev: { index: 6 }, entries: [{ index: 7 }, { index: 8 }] } },
    ]);
    expect(sent(leader, undefined).send).toEqual([]);
  });

  it("does not resend entries covered by the snapshot if a heartbeat response arrives first", () => {
    // The snapshot ends at index 6, but the log base is 5. The peer has installed the snapshot
    // without reporting it yet, so the heartbeat at the base matches.
    const leader = arrangeSending();
    leader.tick(100);
    const installed = appendAnswer({ term: 2, round: 2, result: matched([1, 5]) });
    const first = leader.receive(2, installed).send;
    const rest = leader.receive(2, appendAnswer({ term: 2, round: 2, result: conflict(7) })).send;
    const carried = [...first, ...rest].flatMap(({ message }) =>
      message.kind === "appendEntries" ? message.entries.map(({ index }) => index) : [],
    );
    expect(carried).toEqual([7, 8]);
  });

  it("ignores the end of a transfer started in an earlier term", () => {
    const leader = arrangeLeader({ base: [1, 5], log: [1, 1] });
    expect(sent(leader, [1, 5])).toMatchObject({ send: [], snapshots: [] });
    expect(leader.status.peers[0]).toMatchObject({ state: "probe", nextIndex: 8 });
  });
});

function range(first: number, last: number) {
  return Array.from({ length: last - first + 1 }, (_, offset) => ({ index: first + offset }));
}
