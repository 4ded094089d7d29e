import { describe, expect, it } from "vitest";
import {
  arrangeCandidate,
  arrangeLeader,
  DrivenNode,
} from "../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  at,
  entries,
  id,
  inTerm,
  matched,
  noop,
  voteAnswer,
} from "../../test/raft/support/messages.ts";
import { type Entry, entryBytes } from "./entry.ts";

describe("replication", () => {
  it("starts a term by sending its noop to each peer in one request", () => {
    const candidate = arrangeCandidate({ voters: [1, 2, 3], log: [1] });
    const opening = noop([2, 2]);
    expect(candidate.receive(2, voteAnswer(2, true)).send).toEqual([
      { to: id(2), message: appendEntries({ term: 2, from: 1, prev: [1, 1], entries: [opening] }) },
      { to: id(3), message: appendEntries({ term: 2, from: 1, prev: [1, 1], entries: [opening] }) },
    ]);
  });

  it("keeps sending heartbeats to an unresponsive peer but sends entries only once", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    for (let beat = 0; beat < 3; beat++) {
      expect(leader.propose("x").send).toEqual([]);
      const sent = leader.tick(100).send.filter((envelope) => envelope.to === 2);
      expect(sent).toMatchObject([{ message: { prev: { index: 0 }, entries: [] } }]);
    }
  });

  it("resends a lost first request after a heartbeat response", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1] });
    leader.tick(100);
    const effects = leader.receive(2, appendAnswer({ term: 2, round: 2, result: matched([1, 1]) }));
    expect(effects.send).toMatchObject([{ to: 2, message: { entries: [{ index: 2 }] } }]);
    expect(leader.status.peers[0]).toMatchObject({ state: "replicate", nextIndex: 3 });
  });

  it("limits each request to appendEntriesMax and appendBytesMax", () => {
    const options = { appendEntriesMax: 3, appendBytesMax: 1024 };
    const leader = arrangeLeader({ voters: [1, 2, 3], options });
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    const big = new Uint8Array(600);
    const small = new Uint8Array(1);
    const { send } = leader.propose(small, small, small, small, big, big, small);
    const indexes = send.map(({ message }) =>
      message.kind === "appendEntries" ? message.entries.map((e) => e.index as number) : [],
    );
    expect(indexes).toEqual([
      [2, 3, 4],
      [5, 6],
      [7, 8],
    ]);
  });

  it.each([
    { name: "messages", options: { inflightMessagesMax: 2, appendEntriesMax: 1 }, sent: 2 },
    { name: "bytes", options: { inflightBytesMax: 1024, appendEntriesMax: 1 }, sent: 2 },
  ])("stops at the in-flight limit on $name", ({ options, sent }) => {
    const leader = arrangeLeader({ voters: [1, 2, 3], options });
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    const command = new Uint8Array(600);
    expect(leader.propose(command, command, command, command).send).toHaveLength(sent);
    expect(leader.status.peers[0]).toMatchObject({ inflightMessages: sent, nextIndex: 2 + sent });
  });

  it("fills a large in-flight window gradually as the peer responds", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], options: { appendEntriesMax: 1 } });
    const commands = Array.from({ length: 12 }, () => new Uint8Array(1024 * 1024));
    leader.propose(...commands);
    const inflight = () => leader.status.peers[0]?.inflightMessages;
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    expect(inflight()).toBe(4);
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 2]) }));
    expect(inflight()).toBe(7);
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 3]) }));
    expect(inflight()).toBe(10);
  });

  it("reads entries back from disk if they were evicted from the cache", () => {
    const leader = arrangeLeader({
      voters: [1, 2, 3],
      log: [1, 1, 1],
      commit: 3,
      options: { logCacheBytes: 0 },
    });
    leader.step({ kind: "applied", upTo: at(3) });
    const asked = leader.receive(
      2,
      appendAnswer({ term: 2, result: { kind: "conflict", term: undefined, index: at(2) } }),
    );
    expect(asked.readLog).toEqual([{ peer: 2, from: 2, to: 4, bytesMax: 256 * 1024 }]);
    const found = entries(2, [1, 1]);
    const sent = leader.step({ kind: "logRead", peer: id(2), from: at(2), entries: found });
    expect(sent.send).toEqual([
      { to: id(2), message: appendEntries({ ...rest, prev: [1, 1], entries: found, commit: 3 }) },
    ]);
  });

  it("sends nothing if a log read fails, and retries later", () => {
    const options = { logCacheBytes: 0 };
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1], commit: 2, options });
    leader.step({ kind: "applied", upTo: at(2) });
    const short = { kind: "conflict", term: undefined, index: at(1) } as const;
    expect(leader.receive(2, appendAnswer({ term: 2, result: short })).readLog).toHaveLength(1);
    const failed = leader.step({ kind: "logRead", peer: id(2), from: at(1), entries: undefined });
    expect(failed).toMatchObject({ send: [], readLog: [] });
    leader.tick(100);
    const again = leader.receive(2, appendAnswer({ term: 2, round: 2, result: matched([0, 0]) }));
    expect(again.readLog).toHaveLength(1);
  });

  it("discards entries read from disk if the log has changed since", () => {
    const options = { logCacheBytes: 0 };
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1], commit: 2, options });
    leader.step({ kind: "applied", upTo: at(2) });
    const short = { kind: "conflict", term: undefined, index: at(1) } as const;
    leader.receive(2, appendAnswer({ term: 2, result: short }));
    const foreign = entries(1, [2, 2]);
    const read = leader.step({ kind: "logRead", peer: id(2), from: at(1), entries: foreign });
    expect(read.send).toEqual([]);
  });

  it("waits for a snapshot instead of skipping compacted entries", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], base: [1, 5], log: [1, 1] });
    const short = { kind: "conflict", term: undefined, index: at(3) } as const;
    expect(leader.receive(2, appendAnswer({ term: 2, result: short }))).toMatchObject({
      send: [],
      readLog: [],
    });
    expect(leader.status.peers[0]).toMatchObject({ state: "snapshot" });
    expect(leader.propose("a").send).toEqual([]);
    expect(leader.tick(100).send[0]).toMatchObject({
      to: 2,
      message: { prev: { term: 1, index: 5 }, entries: [] },
    });
    const refused = appendAnswer({ term: 2, round: 2, result: short });
    expect(leader.receive(2, refused).send).toEqual([]);
    expect(leader.status.peers[0]).toMatchObject({ state: "snapshot" });
    // The peer got the snapshot some other way, so the leader probes for the end of its log.
    const installed = appendAnswer({ term: 2, round: 2, result: matched([1, 5]) });
    expect(leader.receive(2, installed).send).toMatchObject([
      { message: { prev: { index: 9 }, entries: [] } },
    ]);
    expect(leader.status.peers[0]).toMatchObject({ state: "probe", matchIndex: 5 });
    const ends = appendAnswer({ term: 2, round: 2, result: { ...short, index: at(6) } });
    expect(leader.receive(2, ends).send).toMatchObject([
      { message: { prev: { index: 5 }, entries: [{ index: 6 }, { index: 7 }, {}, {}] } },
    ]);
  });

  it("resends only the missing entries after a lost connection", () => {
    const options = { appendEntriesMax: 1 };
    const leader = arrangeLeader({ voters: [1, 2, 3], options });
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    expect(leader.propose("a", "b", "c").send).toHaveLength(3);
    leader.step({ kind: "unreachable", peer: id(2) });
    expect(leader.tick(100).send[0]).toMatchObject({ to: 2, message: { prev: { index: 4 } } });
    // "a" and "b" arrived, but their responses were lost.
    const short = { kind: "conflict", term: undefined, index: at(4) } as const;
    const again = leader.receive(2, appendAnswer({ term: 1, round: 2, result: short }));
    expect(again.send).toMatchObject([
      { message: { prev: { index: 3 }, entries: [{ index: 4 }] } },
    ]);
  });

  it("notifies idle peers of a commit once, on the next tick", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    const sent = leader.tick(1).send;
    expect(sent).toMatchObject([{ to: 2, message: { entries: [], leaderCommit: 1 } }]);
    expect(leader.tick(1).send).toEqual([]);
  });

  it("counts uncommitted bytes, including entries recovered at startup", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1, 1], commit: 1 });
    expect(leader.status.uncommittedBytes).toBe(
      [...entries(2, [1, 1]), noop([2, 4])].reduce(sum, 0),
    );
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 4]) }));
    expect(leader.status).toMatchObject({ commitIndex: 4, uncommittedBytes: 0 });
  });

  it("keeps the uncommitted byte count from going negative for entries committed before startup", () => {
    const driven = new DrivenNode({ voters: [1, 2, 3], log: [1, 1], commit: 2, applied: 0 });
    driven.receive(2, appendEntries({ term: 1, from: 2, prev: [1, 2] }));
    driven.receive(2, { kind: "timeoutNow", term: inTerm(1) });
    driven.persist();
    driven.receive(3, voteAnswer(2, true));
    driven.persist();
    const committed = driven.receive(2, appendAnswer({ term: 2, result: matched([2, 3]) }));
    expect(committed.apply).toEqual([...entries(1, [1, 1]), noop([2, 3])]);
    expect(driven.status.uncommittedBytes).toBe(0);
  });
});

const rest = { term: 2, from: 1 };

function sum(bytes: number, entry: Entry): number {
  return bytes + entryBytes(entry);
}

describe("an idle leader", () => {
  /**
   * A leader whose followers are up to date and have acknowledged every round. The next heartbeat
   * is due in 250 ms.
   */
  function resting(promiseMs = 1000): DrivenNode {
    const leader = arrangeLeader({ voters: [1, 2, 3], term: 0 });
    for (const round of [1, 2]) {
      answer(leader, round, [2, 3], promiseMs);
      leader.tick(100);
    }
    answer(leader, 3, [2, 3], promiseMs);
    return leader;
  }

  function answer(leader: DrivenNode, round: number, peers: number[], promiseMs = 1000): void {
    for (const peer of peers) {
      leader.receive(peer, appendAnswer({ term: 1, round, result: matched([1, 1]), promiseMs }));
    }
  }

  const beats = (leader: DrivenNode, afterMs: number) => leader.tick(afterMs).send.length;

  it("sends four heartbeats within the shortest election timeout", () => {
    const leader = resting();
    expect([beats(leader, 249), beats(leader, 1)]).toEqual([0, 2]);
    const impatient = resting(600);
    expect([beats(impatient, 149), beats(impatient, 1)]).toEqual([0, 2]);
  });

  it("sends heartbeats faster than its own interval for a peer with a shorter election timeout", () => {
    const leader = resting(90);
    expect([beats(leader, 29), beats(leader, 1)]).toEqual([0, 2]);
  });

  it("returns to the normal heartbeat interval when a peer misses a round", () => {
    const leader = resting();
    leader.tick(250);
    answer(leader, 4, [2]);
    leader.tick(250);
    expect([beats(leader, 99), beats(leader, 1)]).toEqual([0, 2]);
  });

  it("uses the normal heartbeat interval if peers do not advertise an election timeout", () => {
    expect(beats(resting(0), 100)).toBe(2);
  });

  it("returns to the normal heartbeat interval after sending an entry", () => {
    const leader = resting();
    expect(leader.propose("x").send.length).toBe(2);
    expect([beats(leader, 99), beats(leader, 1)]).toEqual([0, 2]);
  });
});
