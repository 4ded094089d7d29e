import { crc32 } from "node:zlib";
import { describe, expect, it } from "vitest";
import { EngineError } from "../../../../base/errors.ts";
import type { LogIndex, NodeId, RequestId, Term } from "../../../../base/ids.ts";
import { silentLogger } from "../../../../base/ports/logger.ts";
import type { InputEvent } from "../../../../raft/effects.ts";
import type { InstallSnapshot } from "../../../../raft/message.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { Counters } from "../metrics/metrics.ts";
import { ManualSnapshots } from "../testing/manual-snapshots.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";

/** The message term and snapshot index of two competing snapshots. */
interface Case {
  readonly name: string;
  readonly first: readonly [term: number, index: number];
  readonly second: readonly [term: number, index: number];
  readonly wins: number;
}

/** Builds the first chunk of a three-chunk snapshot. */
function firstChunk(term: number, index: number): InstallSnapshot {
  const data = new Uint8Array(100).fill(index);
  return {
    kind: "installSnapshot",
    term: term as Term,
    leaderId: 1 as NodeId,
    label: {
      lastIncluded: { term: 1 as Term, index: index as LogIndex },
      checksum: new Uint8Array(32).fill(index),
      bytes: 250,
    },
    totalChunks: 3,
    chunkBytes: 100,
    chunks: [{ sequence: 0, crc32: crc32(data), data }],
  };
}

function newReceiver() {
  const clock = new VirtualClock();
  const snapshots = new ManualSnapshots({ complete: [], partial: undefined }, clock);
  const node = { commitIndex: 0 as LogIndex };
  const posted: InputEvent[] = [];
  const counters = new Counters();
  const receiver = new SnapshotReceiver({
    node: node as unknown as RaftNode,
    snapshots,
    clock,
    logger: silentLogger,
    counters,
    restore: () => ({ add: () => undefined, finish: () => undefined }),
    post: (event) => posted.push(event),
    issueRequestId: () => 1 as RequestId,
    install: () => undefined,
    failed: () => undefined,
  });
  const take = async (message: InstallSnapshot): Promise<void> => {
    receiver.chunks(message.leaderId, message);
    await clock.turn();
  };
  /** Returns the index of the partial snapshot on disk. */
  const kept = () => snapshots.disk.partial?.label.lastIncluded.index;
  return { clock, snapshots, node, posted, counters, receiver, take, kept };
}

describe("SnapshotReceiver", () => {
  it.each<Case>([
    {
      name: "switches to a newer snapshot from the same term",
      first: [1, 10],
      second: [1, 20],
      wins: 20,
    },
    {
      name: "ignores a delayed older snapshot from the same term",
      first: [1, 20],
      second: [1, 10],
      wins: 20,
    },
    {
      name: "switches to an older snapshot from a later term",
      first: [1, 20],
      second: [2, 10],
      wins: 10,
    },
  ])("$name", async ({ first, second, wins }) => {
    const { receiver, take, kept, snapshots } = newReceiver();
    await take(firstChunk(...first));
    await take(firstChunk(...second));
    // The message that cancels a transfer is itself dropped, so the sender repeats it.
    await take(firstChunk(...second));
    expect([kept(), snapshots.handles]).toEqual([wins, 1]);
    await receiver.close();
    expect([kept(), snapshots.handles]).toEqual([wins, 0]);
  });

  it("switches to other bytes for the same index", async () => {
    const { take, snapshots } = newReceiver();
    const first = firstChunk(1, 10);
    const second = { ...first, label: { ...first.label, checksum: new Uint8Array(32) } };
    for (const message of [first, second, second]) await take(message);
    expect(snapshots.disk.partial?.label).toEqual(second.label);
  });

  it("discards a transfer once the log has caught up with it", async () => {
    const { clock, node, receiver, take, kept, snapshots } = newReceiver();
    await take(firstChunk(1, 10));
    node.commitIndex = 9 as LogIndex;
    receiver.check();
    await clock.turn();
    expect([kept(), receiver.receiving]).toEqual([10, true]);
    node.commitIndex = 10 as LogIndex;
    receiver.check();
    await clock.turn();
    expect([kept(), receiver.receiving, snapshots.handles]).toEqual([undefined, false, 0]);
  });

  it("backs off after a disk failure", async () => {
    const { clock, counters, take, kept, snapshots, posted } = newReceiver();
    snapshots.fault = () => new EngineError("DISK_FULL", "no room");
    for (let times = 0; times < 5; times += 1) await take(firstChunk(1, 10));
    expect(counters.snapshotReceiptFailures).toBe(1);
    snapshots.fault = () => undefined;
    await clock.advance(999);
    await take(firstChunk(1, 10));
    expect([kept(), posted]).toEqual([undefined, []]);
    await clock.advance(1);
    await take(firstChunk(1, 10));
    expect(kept()).toBe(10);
  });

  it("ignores chunks after a gap and requests the missing one", async () => {
    const { posted, take, kept, counters } = newReceiver();
    const message = firstChunk(1, 10);
    await take({ ...message, chunks: message.chunks.map((chunk) => ({ ...chunk, sequence: 1 })) });
    expect([kept(), counters.snapshotChunksReceived]).toEqual([undefined, 0]);
    expect(posted).toMatchObject([{ kind: "snapshotProgress", to: 1, nextChunk: 0 }]);
  });

  it("counts and ignores malformed messages", async () => {
    const { counters, take, kept } = newReceiver();
    await take({ ...firstChunk(1, 10), totalChunks: 4 });
    expect([counters.snapshotMessagesMalformed, kept()]).toEqual([1, undefined]);
  });
});
