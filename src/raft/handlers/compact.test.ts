import { describe, expect, it } from "vitest";
import {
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
  id,
  logId,
  matched,
  type Position,
} from "../../../test/raft/support/messages.ts";

function compact(node: DrivenNode, base: Position) {
  return node.step({ kind: "compact", base: logId(base) });
}

describe("onCompact", () => {
  it("advances the log base and frees memory, keeping the terms from the base onward", () => {
    const node = new DrivenNode({ log: [1, 2, 2, 3], commit: 3 });
    compact(node, [2, 3]);
    expect(node.status).toMatchObject({ base: logId([2, 3]), last: logId([3, 4]) });
    expect([2, 3, 4].map((index) => node.node.termAt(at(index)))).toEqual([undefined, 2, 3]);
    expect(node.status.cachedBytes).toBeLessThan(100);
  });

  it("compacts up to the last entry if all are applied", () => {
    const node = new DrivenNode({ log: [1, 2], commit: 2 });
    compact(node, [2, 2]);
    expect(node.status).toMatchObject({ base: logId([2, 2]), last: logId([2, 2]) });
    const next = appendEntries({ term: 2, from: 2, prev: [2, 2], entries: entries(3, [2]) });
    expect(node.receive(2, next).append).toEqual(entries(3, [2]));
  });

  it("treats entries covered by the snapshot as durable before their log sync completes", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.propose("a");
    for (const peer of [2, 3]) {
      leader.receive(peer, appendAnswer({ term: 1, result: matched([1, 2]) }));
    }
    leader.step({ kind: "applied", upTo: at(2) });
    expect(leader.status.durableIndex).toBe(1);
    compact(leader, [1, 2]);
    expect(leader.status).toMatchObject({ base: logId([1, 2]), durableIndex: 2 });
  });

  it("ignores a compaction point older than an installed snapshot", () => {
    const follower = new DrivenNode({ term: 3, log: [1, 1], commit: 2 });
    const configuration = configurationOf({});
    const requestId = follower.nextRequest();
    follower.step({
      kind: "snapshotReceived",
      requestId,
      lastIncluded: logId([3, 9]),
      configuration,
    });
    compact(follower, [1, 2]);
    expect(follower.status).toMatchObject({ base: logId([3, 9]), durableIndex: 9 });
  });

  it.each([
    { name: "is not applied", base: [1, 3] as Position, says: "past applied index 2" },
    { name: "has a different term than the log", base: [2, 2] as Position, says: "not in the log" },
  ])("halts if the compaction point $name", ({ base, says }) => {
    const node = new DrivenNode({ log: [1, 1, 1], commit: 3, applied: 2 });
    expect(() => compact(node, base)).toThrow(says);
  });
});

describe("a leader whose log is compacted during a log read", () => {
  const options = { logCacheBytes: 0 };

  /**
   * A leader that is reading entries 2 to 4 from disk for peer 2, with everything up to 4 committed
   * and applied.
   */
  function arrangeReading(): DrivenNode {
    const leader = arrangeLeader({ log: [1, 1, 1], commit: 3, options });
    leader.receive(3, appendAnswer({ term: 2, result: matched([2, 4]) }));
    leader.step({ kind: "applied", upTo: at(4) });
    const asked = leader.receive(2, appendAnswer({ term: 2, result: conflict(2) }));
    expect(asked.readLog).toMatchObject([{ peer: 2, from: 2, to: 5 }]);
    return leader;
  }

  it.each([
    { name: "the entries that were read have been compacted", base: [1, 3] as Position },
    { name: "the whole log has been compacted", base: [2, 4] as Position },
    { name: "the entry before those that were read has been compacted", base: [1, 2] as Position },
  ])("sends a snapshot when $name", ({ base }) => {
    const leader = arrangeReading();
    compact(leader, base);
    const read = {
      kind: "logRead",
      peer: id(2),
      from: at(2),
      entries: entries(2, [1, 1]),
    } as const;
    expect(leader.step(read)).toMatchObject({
      send: [],
      readLog: [],
      snapshots: [{ kind: "send", peer: 2 }],
    });
  });

  it("sends the entries that were read if they directly follow the compaction point", () => {
    const leader = arrangeReading();
    compact(leader, [1, 1]);
    const read = {
      kind: "logRead",
      peer: id(2),
      from: at(2),
      entries: entries(2, [1, 1]),
    } as const;
    expect(leader.step(read).send).toMatchObject([{ message: { prev: { index: 1 } } }]);
  });

  it("sends a snapshot after the peer's next response if the log read failed", () => {
    const leader = arrangeReading();
    compact(leader, [1, 3]);
    const failed = { kind: "logRead", peer: id(2), from: at(2), entries: undefined } as const;
    expect(leader.step(failed).snapshots).toEqual([]);
    leader.tick(100);
    const answer = appendAnswer({ term: 2, round: 2, result: conflict(2) });
    expect(leader.receive(2, answer).snapshots).toEqual([{ kind: "send", peer: 2 }]);
  });

  it("sends a snapshot if the position of a lost probe has been compacted", () => {
    const leader = arrangeLeader({ log: [1, 1, 1], commit: 3 });
    leader.receive(3, appendAnswer({ term: 2, result: matched([2, 4]) }));
    leader.step({ kind: "applied", upTo: at(4) });
    // The probe at index 2 is lost, and the base moves past it. Heartbeats now use the base, and
    // the hints in their responses are never below the probe's index.
    leader.receive(2, appendAnswer({ term: 2, result: conflict(2) }));
    compact(leader, [1, 3]);
    const beat = leader.tick(100).send.find(({ to }) => to === 2);
    expect(beat).toMatchObject({ message: { prev: { term: 1, index: 3 }, entries: [] } });
    const answer = appendAnswer({ term: 2, round: 2, result: conflict(2) });
    expect(leader.receive(2, answer).snapshots).toEqual([{ kind: "send", peer: 2 }]);
  });
});
