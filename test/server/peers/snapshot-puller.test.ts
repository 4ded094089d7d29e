// @group processes

import { describe, expect, it, vi } from "vitest";
import { isEngineError } from "../../../src/base/errors.ts";
import { nodeId, type Term } from "../../../src/base/ids.ts";
import type { Clock } from "../../../src/base/ports/clock.ts";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import { FEATURE_LEVEL } from "../../../src/member/node/kv-node/feature-gate.ts";
import { pullSnapshot } from "../../../src/member/server/peers/snapshot-puller.ts";
import { SnapshotReceiver } from "../../../src/member/server/peers/snapshot-receiver.ts";
import { STREAM_SNAPSHOT_DEFAULTS } from "../../../src/member/server/peers/stream-snapshot-call.ts";
import {
  MemorySnapshot,
  ReceivingStore,
  sampleFile,
} from "../../../src/member/server/peers/testing/memory-snapshots.ts";
import { dialer } from "../../../src/member/server/wire/dial.ts";
import type { SnapshotLabel } from "../../../src/raft/message.ts";
import { End, open } from "./transport-end.ts";

const { chunkBytes, windowChunks } = STREAM_SNAPSHOT_DEFAULTS;
/** Larger than one window, with a short last chunk. */
const file = sampleFile(chunkBytes * (windowChunks + 4) + 77);

describe("pullSnapshot", () => {
  it("stores the leader's latest snapshot, and the leader closes the file afterward", async () => {
    const leader = await Leader.listen(file);
    const store = new ReceivingStore();
    expect(await pull(leader, store)).toEqual(new MemorySnapshot(file).label);
    expect(Buffer.compare(store.file!, file)).toBe(0);
    expect(store.written).toBe(file.length);
    await leader.released();
  });

  it("resumes an interrupted download, even in the middle of a chunk", async () => {
    const leader = await Leader.listen(file);
    const store = new ReceivingStore();
    const { label } = new MemorySnapshot(file);
    const had = chunkBytes * 3 + 5;
    store.partial = { label, bytes: file.slice(0, had) };
    await pull(leader, store);
    expect(Buffer.compare(store.file!, file)).toBe(0);
    expect(store.written).toBe(file.length - had);
  });

  it("resumes automatically after the connection breaks", async () => {
    const leader = await Leader.listen(file);
    const store = new ReceivingStore();
    leader.breakAfterReads = 7;
    await pull(leader, store);
    expect(Buffer.compare(store.file!, file)).toBe(0);
    expect(leader.opened).toBe(2);
    expect(store.written).toBe(file.length);
  });

  it("downloads nothing if it already has the snapshot", async () => {
    const leader = await Leader.listen(file);
    const store = new ReceivingStore();
    await pull(leader, store);
    store.written = 0;
    await pull(leader, store);
    expect(store.written).toBe(0);
  });

  it("requests a corrupted chunk again", async () => {
    const leader = await Leader.listen(file);
    const store = new ReceivingStore();
    let damaged = 0;
    const { take } = SnapshotReceiver.prototype;
    using _link = vi.spyOn(SnapshotReceiver.prototype, "take").mockImplementation(function (frame) {
      if (damaged < 3 && frame.chunk.data.length < chunkBytes) frame.chunk.data[damaged++] ^= 1;
      return take.call(this, frame);
    });
    await pull(leader, store);
    expect(damaged).toBe(3);
    expect(Buffer.compare(store.file!, file)).toBe(0);
    expect(leader.opened).toBe(1);
  });

  it("discards a snapshot with the wrong checksum and eventually fails", async () => {
    const leader = await Leader.listen(file);
    leader.damage = (data) => data.fill(1, 0, 1);
    const store = new ReceivingStore();
    const error = await pull(leader, store).catch((caught: unknown) => caught);
    expect(isEngineError(error, "CLUSTER_UNAVAILABLE")).toBe(true);
    expect(String(error)).toMatch(/checksum mismatch/);
    expect(store.newest).toBeUndefined();
    expect(store.partial).toBeUndefined();
  });

  it("follows the leader hint from a follower", async () => {
    const leader = await Leader.listen(file);
    const follower = await Leader.listen(file, { id: 2 });
    follower.term = undefined;
    follower.hint = { leaderId: nodeId(1), address: leader.end.address };
    const store = new ReceivingStore();
    await pull(follower, store);
    expect(store.newest).toBeDefined();
    expect(follower.opened).toBe(0);
  });

  it("tries the next endpoint when one is unreachable", async () => {
    const leader = await Leader.listen(file);
    const store = new ReceivingStore();
    await pull(leader, store, { endpoints: ["127.0.0.1:1", leader.end.address] });
    expect(store.newest).toBeDefined();
  });

  it("gives up after 8 attempts when there is no leader", async () => {
    const follower = await Leader.listen(file);
    follower.term = undefined;
    const error = await pull(follower, new ReceivingStore()).catch((caught: unknown) => caught);
    expect(isEngineError(error, "CLUSTER_UNAVAILABLE")).toBe(true);
    expect(String(error)).toMatch(/is not the leader.*8 attempts/);
  });

  it("fails immediately if the node belongs to another cluster", async () => {
    const leader = await Leader.listen(file);
    const error = await pull(leader, new ReceivingStore(), {
      identity: { ...identity, clusterId: "d".repeat(32) },
    }).catch((caught: unknown) => caught);
    expect(isEngineError(error, "INVALID_REQUEST")).toBe(true);
    expect(String(error)).toMatch(/belongs to cluster d/);
    expect(leader.opened).toBe(0);
  });

  it("rejects with the signal's reason when aborted", async () => {
    const leader = await Leader.listen(file);
    const store = new ReceivingStore();
    const abort = new AbortController();
    leader.onRead = (reads) => {
      if (reads === 5) abort.abort(new Error("enough"));
    };
    await expect(pull(leader, store, { signal: abort.signal })).rejects.toThrow("enough");
    expect(store.newest).toBeUndefined();
    await leader.released();
  });

  it("limits the number of learners served concurrently", async () => {
    const leader = await Leader.listen(file);
    leader.hold = new Promise(() => undefined);
    const abort = new AbortController();
    const { callsMax } = STREAM_SNAPSHOT_DEFAULTS;
    const waiting = Array.from({ length: callsMax }, () =>
      pull(leader, new ReceivingStore(), { signal: abort.signal }).catch(() => "aborted"),
    );
    await leader.end.until(() => leader.opened === callsMax, { poll: true });
    const error = await pull(leader, new ReceivingStore()).catch((caught: unknown) => caught);
    expect(String(error)).toMatch(/already sending snapshots to 4 learners/);
    abort.abort(new Error("enough"));
    expect(await Promise.all(waiting)).toEqual(waiting.map(() => "aborted"));
  });
});

const identity = {
  clusterId: "c".repeat(32),
  nodeId: nodeId(7),
  instanceId: "7".repeat(32),
  featureLevel: FEATURE_LEVEL,
};

/** A clock whose timers fire immediately. */
const instantClock: Clock = {
  nowMs: () => 0,
  wallMs: () => 0,
  setTimer: (_delayMs, run) => {
    const handle = setImmediate(run);
    return { cancel: () => clearImmediate(handle) };
  },
  defer: (run) => void setImmediate(run),
};

function pull(
  from: Leader,
  snapshots: ReceivingStore,
  options: Partial<Parameters<typeof pullSnapshot>[0]> = {},
): Promise<SnapshotLabel | undefined> {
  return pullSnapshot({
    endpoints: [from.end.address],
    dial: dialer(),
    identity,
    snapshots,
    logger: silentLogger,
    clock: instantClock,
    ...options,
  });
}

/** A fake leader that serves one snapshot, with hooks for injecting faults. */
class Leader {
  readonly end: End;
  readonly #file: Uint8Array;
  readonly #snapshots: MemorySnapshot[] = [];
  term: Term | undefined = 3 as Term;
  hint: { readonly leaderId: ReturnType<typeof nodeId>; readonly address: string } | undefined;
  hold: Promise<void> | undefined;
  opened = 0;
  reads = 0;
  breakAfterReads = Number.POSITIVE_INFINITY;
  onRead: (reads: number) => void = () => undefined;
  damage: (data: Uint8Array) => Uint8Array = (data) => data;

  static async listen(bytes: Uint8Array, { id = 1 } = {}): Promise<Leader> {
    const leader = new Leader(id, bytes);
    open.push(leader.end);
    await leader.end.listen({
      leadingTerm: () => leader.term,
      leaderHint: () => leader.hint,
      openSnapshot: () => leader.#openSnapshot(),
    });
    return leader;
  }

  private constructor(id: number, bytes: Uint8Array) {
    this.end = new End(id);
    this.#file = bytes;
  }

  /** Resolves once every opened snapshot has been closed. */
  async released(): Promise<void> {
    await this.end.until(() => this.#snapshots.every(({ readers }) => readers === 0), {
      poll: true,
    });
  }

  async #openSnapshot(): Promise<MemorySnapshot> {
    this.opened++;
    await this.hold;
    const snapshot = new MemorySnapshot(this.#file);
    snapshot.readers++;
    this.#snapshots.push(snapshot);
    const read = snapshot.read.bind(snapshot);
    snapshot.read = async (position, length) => {
      this.reads++;
      this.onRead(this.reads);
      if (this.reads === this.breakAfterReads) throw new Error("the disk does not answer");
      return this.damage(await read(position, length));
    };
    return snapshot;
  }
}
