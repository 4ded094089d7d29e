import { describe, expect, it, vi } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { logIndex } from "../../../base/ids.ts";
import { APPLY_AGAIN } from "../../../raft/ports/state-machine.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeDelete } from "../../../wire/codec/write-command-encoder.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { CACHE_LIMITS, CacheFeed, type CacheLimits, ENTRY_BYTES } from "./cache-feed.ts";
import { ELSEWHERE, ReadCache } from "./read-cache.ts";
import { LeasePublisher, LeaseReader, newLeaseMemory } from "./shared-lease.ts";
import type { CacheMessage, LocalReads } from "./thread-messages.ts";

const slab = new Slab();
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Builds a store and a cache that is updated only when the test calls `send` or `load`. */
function pair(limits: Partial<CacheLimits> = {}, options: Partial<LocalReads> = {}) {
  const store = new KvStateMachine();
  const lease = newLeaseMemory();
  const cache = new ReadCache({
    defaultConsistency: "linearizable",
    allowClientOverride: true,
    lease,
    ...options,
  });
  const feed = new CacheFeed(store, { ...CACHE_LIMITS, ...limits });
  const apply = (command: Uint8Array): unknown =>
    store.apply(logIndex(store.lastApplied + 1), command.slice());
  const deliver = (message: CacheMessage | undefined): void => {
    if (message === undefined) return;
    cache.take(message);
    feed.taken(message.bytes);
  };
  return {
    store,
    cache,
    feed,
    apply,
    deliver,
    publisher: new LeasePublisher(lease),
    put: (key: string, value: string) => apply(encodePut(slab, bytes(key), bytes(value))),
    putExpiring: (key: string, value: string) => {
      const put = { key: bytes(key), value: bytes(value), ttlMs: 0, expiresAtMs: 2e12 };
      apply(appendStamp(slab, encodeKvWrite(slab, { kind: "put", ...put }), 1));
    },
    remove: (key: string) => apply(encodeDelete(slab, bytes(key))),
    compact: () => apply(encodeKvWrite(slab, { kind: "compact", revision: store.revision })),
    send: () => deliver(feed.take()),
    /** Does what the engine does after it has served gets of `keys`. */
    load: (...keys: string[]): void => {
      for (const key of keys) feed.request(keyToString(bytes(key)));
      deliver(feed.take());
    },
    read: (key: string) => cache.read(key, "eventual"),
  };
}

describe("ReadCache", () => {
  it("serves only requested keys, and only at the consistency levels it supports", () => {
    const { cache, put, load, read } = pair();
    for (const key of ["k", "ключ", "other"]) put(key, "1");
    put("empty", "");
    load("k", "ключ", "empty", "none");
    expect(read("k")).toEqual(bytes("1"));
    expect(read("ключ")).toEqual(bytes("1"));
    expect(cache.read(bytes("ключ"), "eventual")).toEqual(bytes("1"));
    expect(read("empty")).toEqual(bytes(""));
    expect(read("none")).toBeUndefined();
    expect(read("other")).toBe(ELSEWHERE);
    expect(cache.read("k", undefined)).toBe(ELSEWHERE);
    expect(cache.read("k", "linearizable")).toBe(ELSEWHERE);
    cache.end();
    expect(read("k")).toBe(ELSEWHERE);
  });

  it("leaves a read with a disallowed consistency level to the engine", () => {
    const { load, read } = pair({}, { defaultConsistency: "lease", allowClientOverride: false });
    load("k");
    expect(read("k")).toBe(ELSEWHERE);
  });

  it("is sent the changes of cached keys only", () => {
    const { feed, put, remove, load, deliver, read } = pair();
    put("old", "1");
    expect(feed.take()).toBeUndefined();
    load("old", "new");
    remove("old");
    put("new", "2");
    put("other", "3");
    const message = feed.take();
    expect(message?.keys).toEqual(["old", "new"]);
    deliver(message);
    expect([read("old"), read("new")]).toEqual([undefined, bytes("2")]);
  });

  it("evicts the oldest keys, counts absent ones, and skips a value that is too large", () => {
    const { put, load, read } = pair({ cacheBytesMax: 10 * (ENTRY_BYTES + 2) });
    const keys = [..."0123456789"];
    put("large", "v".repeat(2 * ENTRY_BYTES));
    load(...keys, "large");
    expect(keys.filter((key) => read(key) === ELSEWHERE)).toEqual([]);
    expect(read("large")).toBe(ELSEWHERE);
    load("a");
    expect([...keys, "a"].filter((key) => read(key) === ELSEWHERE)).toEqual(["0", "1"]);
  });

  it("leaves a key with a wall-clock expiry to the engine", () => {
    const { put, putExpiring, load, send, read } = pair();
    put("k", "1");
    load("k");
    putExpiring("k", "2");
    send();
    expect(read("k")).toBe(ELSEWHERE);
    load("k");
    expect(read("k")).toBe(ELSEWHERE);
  });

  it("evicts a changed key instead of sending more data to a busy thread", () => {
    const { feed, put, load, deliver, read } = pair({ unackedBytesMax: 10_000 });
    load("k", "unchanged");
    const unread: CacheMessage[] = [];
    for (let at = 0; at < 100; at += 1) {
      put("k", "v".repeat(1_000));
      if (feed.hasMore) unread.push(feed.take()!);
    }
    expect(unread.length).toBeLessThanOrEqual(10);
    // A response forces an update.
    unread.push(feed.take()!);
    for (const message of unread) deliver(message);
    expect([read("k"), read("unchanged")]).toEqual([ELSEWHERE, undefined]);
    load("k");
    expect(read("k")).toHaveLength(1_000);
  });

  it("is cleared if there are too many changes to examine", () => {
    const { put, load, send, read } = pair({ eventsMax: 2 });
    load("k");
    for (const key of ["a", "b", "c"]) put(key, "1");
    send();
    expect(read("k")).toBe(ELSEWHERE);
  });

  it("does not show a command that is partly applied", () => {
    const { store, apply, put, load, send, read } = pair();
    store.appliesInParts = true;
    for (let at = 0; at < 2_000; at += 1) put(`k${at}`, "1");
    const range = { key: bytes("k"), rangeEnd: bytes("l"), prevKv: false };
    const command = encodeKvWrite(slab, { kind: "deleteRange", ...range });
    expect(apply(command)).toBe(APPLY_AGAIN);
    do {
      load("k0");
      expect(read("k0")).toEqual(bytes("1"));
    } while (apply(command) === APPLY_AGAIN);
    send();
    expect(read("k0")).toBeUndefined();
  });

  it("is cleared if the store cannot be read", () => {
    const { store, put, load, send, read } = pair();
    load("k");
    put("k", "1");
    vi.spyOn(store, "events").mockImplementation(() => {
      throw new EngineError("STORAGE_IO_ERROR", "the disk failed");
    });
    send();
    expect(read("k")).toBe(ELSEWHERE);
  });

  it.each([1, 2, 3])("matches the store and stays within a tiny limit (seed %i)", (seed) => {
    const limits = { cacheBytesMax: 8 * ENTRY_BYTES, unackedBytesMax: 2_000, eventsMax: 6 };
    const { feed, deliver, read, ...write } = pair(limits);
    let state = seed;
    const random = (below: number): number => {
      state = (state * 48_271) % 2_147_483_647;
      return state % below;
    };
    const keys = Array.from({ length: 12 }, (_, at) => `k${at}`);
    /** The values that the cache may serve. It must not serve a key with a wall-clock expiry. */
    const model = new Map<string, string | typeof ELSEWHERE>();
    const unread: { message: CacheMessage | undefined; model: typeof model }[] = [];
    let hits = 0;
    for (let step = 0; step < 4_000; step += 1) {
      const key = keys[random(keys.length)]!;
      const value = String(step).repeat(random(170));
      const action = random(100);
      if (action < 2) write.compact();
      else if (action < 6) {
        write.putExpiring(key, value);
        model.set(key, ELSEWHERE);
      } else if (action < 15) {
        write.remove(key);
        model.delete(key);
      } else if (action < 40) {
        write.put(key, value);
        model.set(key, value);
      } else if (action < 60) feed.request(key);
      else if (action < 78) unread.push({ message: feed.take(), model: new Map(model) });
      else if (unread.length > 0) {
        const next = unread.shift()!;
        deliver(next.message);
        let cachedBytes = 0;
        for (const name of keys) {
          const cached = read(name);
          if (cached === ELSEWHERE) continue;
          expect(cached && keyToString(cached), `step ${step}`).toBe(next.model.get(name));
          cachedBytes += ENTRY_BYTES + 2 * name.length + (cached?.length ?? 0);
          hits += 1;
        }
        expect(cachedBytes).toBeLessThanOrEqual(limits.cacheBytesMax);
      }
    }
    expect(hits).toBeGreaterThan(1_000);
  });
});

describe("a cache that serves lease reads", () => {
  const leaseMs = 60_000;

  it("serves reads only while the lease is valid and the cache has every visible write", () => {
    const { store, cache, publisher, put, load, send } = pair();
    put("k", "1");
    load("k");
    expect(cache.read("k", "lease")).toBe(ELSEWHERE);
    publisher.publish(performance.now() + leaseMs, store.revision);
    expect(cache.read("k", "lease")).toEqual(bytes("1"));
    // Committed but not yet applied here: a follower may already have served the write.
    publisher.publish(Number.NEGATIVE_INFINITY, store.revision);
    expect(cache.read("k", "lease")).toBe(ELSEWHERE);
    put("k", "2");
    publisher.publish(performance.now() + leaseMs, store.revision);
    expect(cache.read("k", "lease")).toBe(ELSEWHERE);
    expect(cache.read("k", "eventual")).toEqual(bytes("1"));
    send();
    expect(cache.read("k", "lease")).toEqual(bytes("2"));
    // A change to a key that is not cached must advance the cache's revision too.
    put("other", "1");
    publisher.publish(performance.now() + leaseMs, store.revision);
    send();
    expect(cache.read("k", "lease")).toEqual(bytes("2"));
  });

  it("is sent the revision before the lease expiry time", () => {
    const publisher = new LeasePublisher(newLeaseMemory());
    const store = vi.spyOn(Atomics, "store");
    publisher.publish(1_000, 7);
    const values = store.mock.calls.map(([, , value]) => value);
    store.mockRestore();
    expect(values).toHaveLength(2);
    expect(values[0]).toBe(7n);
  });

  it("stops serving exactly when the lease expires, and is disabled for a single voter", () => {
    const memory = newLeaseMemory();
    const publisher = new LeasePublisher(memory);
    const reader = new LeaseReader(memory);
    publisher.publish(performance.now() - 0.001, 1);
    expect(reader.holds(1)).toBe(false);
    const untilMs = performance.now() + 20;
    publisher.publish(untilMs, 1);
    let heldAtMs = 0;
    for (let beforeMs = performance.now(); reader.holds(1); beforeMs = performance.now()) {
      heldAtMs = beforeMs;
    }
    expect(heldAtMs).toBeGreaterThan(0);
    expect(heldAtMs).toBeLessThan(untilMs);
    publisher.publish(Number.POSITIVE_INFINITY, 1);
    expect(reader.holds(1)).toBe(false);
  });
});
