import { encodeDelete, encodeKvWrite, encodePut, keyToString, Slab } from "@d-engine/codec";
import { logIndex } from "@d-engine/core";
import { KvStateMachine } from "@d-engine/kv";
import { describe, expect, it, vi } from "vitest";
import { CopyFeed } from "./copy-feed.js";
import { ELSEWHERE, LocalCopy } from "./local-copy.js";
import { LeasePublisher, LeaseReader, newLeaseMemory } from "./shared-lease.js";

const slab = new Slab();
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Builds a store and a local copy that is updated only when the test calls `send`. */
function pair(options = {}) {
  const store = new KvStateMachine();
  const lease = newLeaseMemory();
  const copy = new LocalCopy({
    defaultConsistency: "linearizable",
    allowClientOverride: true,
    lease,
    ...options,
  });
  const feed = new CopyFeed(store);
  const apply = (command: Uint8Array): void => {
    store.apply(logIndex(store.lastApplied + 1), command.slice());
  };
  return {
    store,
    copy,
    feed,
    publisher: new LeasePublisher(lease),
    put: (key: string, value: string) => apply(encodePut(slab, bytes(key), bytes(value))),
    delete: (key: string) => apply(encodeDelete(slab, bytes(key))),
    compact: () => apply(encodeKvWrite(slab, { kind: "compact", revision: store.revision })),
    /** Delivers one message. `taken: false` simulates a busy thread that does not ack. */
    send: ({ taken = true } = {}): void => {
      const message = feed.take();
      if (message === undefined) return;
      copy.take(message);
      if (taken) feed.taken(message.bytes);
    },
  };
}

describe("LocalCopy", () => {
  it("serves reads only when up to date, and only at the consistency levels it supports", () => {
    const { copy, put, send } = pair();
    expect(copy.read("k", "eventual")).toBe(ELSEWHERE);
    put("k", "1");
    put("ключ", "2");
    send();
    expect(copy.read("k", "eventual")).toEqual(bytes("1"));
    expect(copy.read(bytes("ключ"), "eventual")).toEqual(bytes("2"));
    expect(copy.read("ключ", "eventual")).toEqual(bytes("2"));
    expect(copy.read("none", "eventual")).toBeUndefined();
    expect(copy.read("k", undefined)).toBe(ELSEWHERE);
    expect(copy.read("k", "linearizable")).toBe(ELSEWHERE);
    // Only the engine can decide whether these keys are valid.
    expect(copy.read("", "eventual")).toBe(ELSEWHERE);
    expect(copy.read("k".repeat(300), "eventual")).toBe(ELSEWHERE);
    copy.end();
    expect(copy.read("k", "eventual")).toBe(ELSEWHERE);
  });

  it("receives every key of a revision larger than the message limit", () => {
    const { copy, store, send } = pair();
    const success = Array.from({ length: 6 }, (_, at) => ({
      ...{ kind: "leasePut", lease: 0, ttlMs: 0 },
      ...{ key: bytes(`large/${at}`), value: new Uint8Array(90_000).fill(at) },
    }));
    const txn = { kind: "txn", compares: [], success, failure: [] };
    send();
    store.apply(logIndex(1), encodeKvWrite(slab, txn as never).slice());
    for (let turn = 0; turn < 20; turn++) send();
    for (const { key, value } of success) expect(copy.read(key, "eventual")).toEqual(value);
  });

  it("leaves a read with a disallowed consistency level to the engine", () => {
    const { copy, send } = pair({ defaultConsistency: "lease", allowClientOverride: false });
    send();
    expect(copy.read("k", "eventual")).toBe(ELSEWHERE);
  });

  it("syncs over several messages and serves no reads until it is up to date", () => {
    const { store, copy, feed, put, send, ...more } = pair();
    const value = "v".repeat(50_000);
    for (let at = 0; at < 20; at += 1) put(`k${at}`, value);
    let turns = 0;
    for (; feed.hasMore; turns += 1) {
      expect(copy.read("k1", "eventual")).toBe(ELSEWHERE);
      send();
    }
    expect(turns).toBeGreaterThan(2);
    more.delete("k1");
    send();
    expect(copy.read("k1", "eventual")).toBeUndefined();
    expect(Buffer.from(copy.read("k19", "eventual") as Uint8Array).toString()).toBe(value);
    expect(store.keys).toBe(19);
  });

  it("limits how much data is sent to a busy thread and resumes later", () => {
    const { copy, feed, put, send } = pair();
    const value = "v".repeat(1_000_000);
    let untaken = 0;
    for (let at = 0; at < 30; at += 1) {
      put("k", value + at);
      const message = feed.take();
      if (message === undefined) continue;
      untaken += message.bytes;
      copy.take(message);
    }
    expect(untaken).toBeLessThan(10_000_000);
    expect(feed.hasMore).toBe(false);
    // The copy knows that it is behind, so it does not serve stale reads.
    expect(copy.read("k", "eventual")).toBe(ELSEWHERE);
    feed.taken(untaken);
    while (feed.hasMore) send();
    expect(Buffer.from(copy.read("k", "eventual") as Uint8Array).toString()).toBe(`${value}29`);
  });

  it("starts over when the history has been compacted", () => {
    const { copy, feed, put, send, compact, ...more } = pair();
    put("gone", "1");
    put("k", "1");
    while (feed.hasMore) send();
    more.delete("gone");
    for (let at = 0; at < 5; at += 1) put("k", String(at));
    compact();
    while (feed.hasMore) send();
    expect(copy.read("gone", "eventual")).toBeUndefined();
    expect(copy.read("k", "eventual")).toEqual(bytes("4"));
  });

  it("matches the store after random writes and deliveries", () => {
    const { store, copy, feed, put, send, compact, ...more } = pair();
    let seed = 7;
    const random = (below: number): number => {
      seed = (Math.imul(seed, 48_271) >>> 0) % 2_147_483_647;
      return seed % below;
    };
    for (let step = 0; step < 5_000; step += 1) {
      const key = `k${random(20)}`;
      if (random(50) === 0) compact();
      else if (random(3) === 0) more.delete(key);
      else put(key, String(step));
      if (random(4) !== 0) continue;
      send();
      const value = copy.read(key, "eventual");
      if (value !== ELSEWHERE) expect(value).toEqual(store.get(bytes(key)));
    }
    while (feed.hasMore) send();
    for (const { key, value } of store.scanPrefix(bytes("")).entries) {
      expect(copy.read(keyToString(key), "eventual")).toEqual(value);
    }
  });
});

describe("a local copy that serves lease reads", () => {
  const leaseMs = 60_000;

  it("serves reads only while the lease is valid and the copy has every visible write", () => {
    const { store, copy, publisher, put, send } = pair();
    put("k", "1");
    send();
    expect(copy.read("k", "lease")).toBe(ELSEWHERE);
    publisher.publish(performance.now() + leaseMs, store.revision);
    expect(copy.read("k", "lease")).toEqual(bytes("1"));
    // Committed but not yet applied here: a follower may already have served the write.
    publisher.publish(Number.NEGATIVE_INFINITY, store.revision);
    expect(copy.read("k", "lease")).toBe(ELSEWHERE);
    put("k", "2");
    publisher.publish(performance.now() + leaseMs, store.revision);
    expect(copy.read("k", "lease")).toBe(ELSEWHERE);
    expect(copy.read("k", "eventual")).toEqual(bytes("1"));
    send();
    expect(copy.read("k", "lease")).toEqual(bytes("2"));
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
