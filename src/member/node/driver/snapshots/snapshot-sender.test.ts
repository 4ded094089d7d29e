import { describe, expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, type NodeId, type Term } from "../../../../base/ids.ts";
import { silentLogger } from "../../../../base/ports/logger.ts";
import { TokenBucket } from "../../../../base/timing/token-bucket.ts";
import type { InputEvent } from "../../../../raft/effects.ts";
import type { Envelope } from "../../../../raft/message.ts";
import type { ReplicationState } from "../../../../raft/progress/progress.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { Counters } from "../metrics/metrics.ts";
import { DRIVER_DEFAULTS } from "../options.ts";
import { ManualSnapshots } from "../testing/manual-snapshots.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { SnapshotSender } from "./snapshot-sender.ts";

const [two, three, four] = [2, 3, 4] as NodeId[] as [NodeId, NodeId, NodeId];
const lastIncluded = { term: 1 as Term, index: 9 as LogIndex };

/** Creates a sender with a stub leader, and records the messages that it sends. */
function senderWith(options: Partial<typeof DRIVER_DEFAULTS> = {}) {
  const clock = new VirtualClock();
  const label = { lastIncluded, checksum: new Uint8Array(32), bytes: 5_000 };
  const complete = [{ label, bytes: new Uint8Array(5_000) }];
  const snapshots = new ManualSnapshots({ complete, partial: undefined }, clock);
  const states = new Map<NodeId, ReplicationState>();
  const leader = {
    term: 1 as Term,
    replicationStateOf: (peer: NodeId) => states.get(peer) ?? "snapshot",
  };
  const sent: Envelope[] = [];
  const posted: InputEvent[] = [];
  const counters = new Counters();
  const sender = new SnapshotSender({
    self: 1 as NodeId,
    node: leader as unknown as RaftNode,
    snapshots,
    snapshotToSend: () => snapshots.newest,
    transport: {
      start: () => undefined,
      send: (envelope) => sent.push(envelope),
      setMembers: () => undefined,
      close: async () => undefined,
    },
    clock,
    random: { next: () => 0 },
    options: { ...DRIVER_DEFAULTS, snapshotChunkBytes: 1_000, ...options },
    logger: silentLogger,
    counters,
    bucket: new TokenBucket({ perSecond: Infinity, capacity: Infinity }, clock.nowMs()),
    answerTimeoutMs: 100,
    post: (event) => posted.push(event),
  });
  const answer = (from: NodeId, nextChunk: number, installed = false) =>
    sender.answer(from, {
      kind: "installSnapshotResponse",
      term: leader.term,
      lastIncluded,
      nextChunk,
      installed,
    });
  /** Drains the sent messages as pairs of recipient and chunk numbers. */
  const taken = () =>
    sent.splice(0).map(({ to, message }) => {
      if (message.kind !== "installSnapshot") throw new Error("unexpected");
      return [to, message.chunks.map(({ sequence }) => sequence)];
    });
  return { clock, snapshots, states, leader, sender, posted, counters, answer, taken };
}

describe("SnapshotSender", () => {
  it("limits concurrent transfers and queues the remaining peers", async () => {
    const { clock, sender, answer, taken, posted } = senderWith({ snapshotTransfersMax: 2 });
    for (const peer of [two, three, four]) sender.send(peer);
    await clock.turn();
    expect(taken()).toEqual([
      [2, []],
      [3, []],
    ]);
    answer(two, 0, true);
    await clock.turn();
    expect(posted).toEqual([{ kind: "snapshotSent", peer: 2, lastIncluded }]);
    expect(taken()).toEqual([[4, []]]);
    await sender.close();
  });

  it("continues from the chunk that the peer requests, one window of chunks at a time", async () => {
    const { clock, sender, answer, taken } = senderWith({ snapshotWindowChunks: 2 });
    sender.send(two);
    await clock.turn();
    for (const next of [1, 3, 3, 2, 5, 7, -1, 0.5]) {
      answer(two, next);
      await clock.turn();
    }
    expect(taken()).toEqual([
      [2, []],
      [2, [1, 2]],
      [2, [3, 4]],
    ]);
    await sender.close();
  });

  it("probes a silent peer with exponential backoff", async () => {
    const { clock, sender, taken } = senderWith();
    sender.send(two);
    await clock.advance(100 + 200 + 400 + 800 + 1_600 + 1_600 + 1);
    expect(taken()).toHaveLength(7);
    await sender.close();
    expect(clock.pending).toBe(0);
  });

  it("gives a silent peer's transfer slot to a waiting peer, then retries the silent peer", async () => {
    const { clock, sender, answer, taken, posted } = senderWith({ snapshotTransfersMax: 1 });
    sender.send(two);
    sender.send(three);
    await clock.turn();
    await clock.advance(100 + 1);
    expect(taken().map(([peer]) => peer)).toEqual([2, 3]);
    answer(three, 0, true);
    await clock.turn();
    expect(posted).toEqual([{ kind: "snapshotSent", peer: 3, lastIncluded }]);
    expect(taken()).toEqual([[2, []]]);
    await sender.close();
  });

  it("ignores responses for another snapshot or from peers without a transfer", async () => {
    const { clock, sender, taken, posted } = senderWith();
    sender.send(two);
    await clock.turn();
    taken();
    const base = { kind: "installSnapshotResponse", term: 1 as Term, nextChunk: 0 } as const;
    sender.answer(two, { ...base, lastIncluded: LOG_ORIGIN, installed: true });
    const otherTerm = { term: 2 as Term, index: lastIncluded.index };
    sender.answer(two, { ...base, lastIncluded: otherTerm, installed: true });
    sender.answer(three, { ...base, lastIncluded, installed: true });
    await clock.turn();
    expect([taken(), posted]).toEqual([[], []]);
    await sender.close();
  });

  it("cancels transfers that the Raft core no longer needs and closes their files", async () => {
    const { clock, sender, states, snapshots, leader, posted } = senderWith();
    sender.send(two);
    sender.send(three);
    await clock.turn();
    expect([snapshots.handles, sender.hold]).toEqual([2, 9]);
    states.set(two, "probe");
    sender.check();
    await clock.turn();
    expect(snapshots.handles).toBe(1);
    leader.term = 2 as Term;
    sender.check();
    await clock.turn();
    expect([snapshots.handles, sender.hold, clock.pending]).toEqual([0, undefined, 0]);
    expect(posted).toEqual([]);
  });

  it("fails a transfer that repeatedly arrives corrupt, then backs off", async () => {
    const { clock, sender, answer, counters, taken } = senderWith({ snapshotWindowChunks: 8 });
    sender.send(two);
    await clock.turn();
    // Three times, the peer receives the whole file and starts over.
    for (let times = 0; times < 3; times += 1) {
      answer(two, 0);
      await clock.turn();
      answer(two, 5);
      await clock.advance(100);
    }
    answer(two, 0);
    expect(counters.snapshotSendFailures).toBe(1);
    taken();
    await clock.advance(900);
    expect(taken()).toEqual([]);
    await clock.advance(200);
    expect(taken()[0]).toEqual([2, []]);
    await sender.close();
  });

  it("waits for an in-progress file read before closing", async () => {
    const { clock, sender, answer, snapshots } = senderWith();
    sender.send(two);
    await clock.turn();
    let handlesAtRead = -1;
    snapshots.fault = () => {
      handlesAtRead = snapshots.handles;
      return undefined;
    };
    answer(two, 0);
    await Promise.resolve();
    const closing = sender.close();
    await clock.turn();
    await closing;
    expect([handlesAtRead, snapshots.handles]).toEqual([1, 0]);
  });
});
