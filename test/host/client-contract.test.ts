// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MessageChannel } from "node:worker_threads";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  connect,
  type EngineClient,
  type PagesOptions,
  type Watch,
  type WatchEvent,
} from "../../src/client/index.ts";
import { channel } from "../../src/coordination/index.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { ThreadClient } from "../../src/member/server/thread/thread-client.ts";
import { ThreadLink } from "../../src/member/server/thread/thread-link.ts";
import { ReplacedHost } from "./replaced-host.ts";
import { type ThreeEngines, threeEngines } from "./three-engines.ts";

/**
 * The contract that every client must satisfy, regardless of transport. All tests share one cluster
 * and use separate keys.
 */

const roots: string[] = [];
const elections: HostElection[] = [];
let host: HostElection | undefined;
let replaced: ReplacedHost | undefined;
let cluster: ThreeEngines;

beforeAll(async () => {
  const directories = [1, 2, 3].map(() => mkdtempSync(join(tmpdir(), "d-engine-")));
  roots.push(...directories);
  cluster = await threeEngines(directories, { watchProgressMs: 20 });
});

afterAll(async () => {
  for (const election of elections) await election.close();
  await replaced?.[Symbol.asyncDispose]();
  await cluster[Symbol.asyncDispose]();
  for (const root of roots) rmSync(root, { recursive: true });
});

const kinds: { readonly name: string; readonly make: () => Promise<EngineClient> }[] = [
  { name: "connected", make: () => connect(cluster.addresses) },
  { name: "embedded in the leader", make: async () => (await cluster.leader()).client() },
  { name: "embedded in a follower", make: async () => (await cluster.follower()).client() },
  {
    name: "a guest of a follower",
    // Opens the follower's directory, as another local process would.
    make: async () => {
      const follower = await cluster.follower();
      const directory = roots[follower.identity.nodeId - 1]!;
      const election = await HostElection.open({ dataDir: directory, mayHost: false });
      elections.push(election);
      return election.client();
    },
  },
  {
    name: "the host of a shared engine",
    make: async () => {
      if (host === undefined) {
        const root = mkdtempSync(join(tmpdir(), "d-engine-"));
        roots.push(root);
        host = await HostElection.open({ dataDir: root, watchProgressMs: 20 });
        elections.push(host);
      }
      return host.client();
    },
  },
  {
    name: "a session in a follower",
    make: async () => await (await cluster.follower()).client().openSession(),
  },
  {
    name: "a guest whose host is constantly replaced",
    make: () => {
      if (replaced === undefined) {
        const root = mkdtempSync(join(tmpdir(), "d-engine-"));
        roots.push(root);
        replaced = new ReplacedHost(root, 50);
      }
      return replaced.client();
    },
  },
  {
    name: "connected to a follower through a thread link",
    // Both ends run in one thread here, but exchange the same messages.
    make: async () => {
      const { port1, port2 } = new MessageChannel();
      const options = { localReads: true, progressMs: 20 };
      const welcome = (await cluster.follower()).serveThread(port1, options);
      return new ThreadClient(new ThreadLink(port2, welcome));
    },
  },
];

const dayMs = 86_400_000;
/** Timeouts that overflow a timer or the wire format, and no timeout at all. */
const longTimesMs = [2 ** 31, 60 * dayMs, Number.MAX_SAFE_INTEGER, Number.POSITIVE_INFINITY];

it.each(longTimesMs)("a client without sessions accepts a timeout of %d ms", async (timeoutMs) => {
  const bounds = { timeoutMs, connectTimeoutMs: timeoutMs, silenceTimeoutMs: timeoutMs };
  await using client = await connect(cluster.addresses, {
    ...bounds,
    readyTimeoutMs: timeoutMs,
    session: false,
  });
  await client.put("months", "v");
  expect(await client.getString("months", { consistency: "linearizable" })).toBe("v");
});

describe.each(kinds)("a client ($name)", ({ name, make }) => {
  let client: EngineClient;
  let number = 0;
  const isReplaced = name.includes("replaced");
  const isAlone = isReplaced || name.includes("the host");
  /** The watches and reads of a session belong to its client, and outlive the session. */
  const isSession = name.includes("session");
  beforeAll(async () => {
    client = await make();
  });
  afterAll(() => client.close());

  /** Returns a key prefix that no other test uses. */
  const fresh = (): string => {
    number += 1;
    return `${name}/${number}/`;
  };

  it("reads ranges with limit and order, including key metadata", async () => {
    const at = fresh();
    for (const key of ["a", "b", "c"]) await client.put(at + key, key);
    const { revision } = await client.put(`${at}b`, "B");
    const first = await client.range({ prefix: at }, { limit: 2 });
    expect(first).toMatchObject({ count: 3, more: true, revision });
    expect(first.entries.map(({ value }) => text(value))).toEqual(["a", "B"]);
    expect(first.entries[1]).toMatchObject({
      createRevision: revision - 2,
      modRevision: revision,
      version: 2,
      lease: 0,
    });
    const last = await client.range(
      { start: `${at}b`, end: `${at}d` },
      { order: "descending", keysOnly: true },
    );
    expect(last.entries.map(({ key }) => text(key))).toEqual([`${at}c`, `${at}b`]);
    expect(last.entries[0]?.value).toHaveLength(0);
    expect(await client.range({ prefix: at }, { countOnly: true })).toMatchObject({
      count: 3,
      entries: [],
    });
  });

  it("passes messages to its own subscriptions and to another client's, in order", async () => {
    const name = fresh();
    const other = isAlone ? client : (await cluster.follower()).client();
    await using own = await channel(client, name).subscribe();
    await using others = await channel(other, name).subscribe();
    const values = Array.from({ length: 1_500 }, (_, at) => at);
    await Promise.all(values.map((value) => channel(client, name).publish(value)));
    for (const events of [own, others]) {
      for (const value of values) {
        const { value: event } = await events.next();
        if (isReplaced && event?.kind === "missed") break;
        expect(event).toEqual({ kind: "message", value });
      }
    }
  });

  it("rejects ready() with CLOSED if the watch was closed before it was established", async () => {
    const watch = client.watch(fresh());
    await watch.return?.();
    await expect(watch.ready()).rejects.toMatchObject({ code: "CLOSED" });
    expect(await watch.next()).toEqual({ done: true, value: undefined });
  });

  it("still resolves ready() after a watch that has delivered an event is closed", async () => {
    const key = fresh();
    const { revision } = await client.put(key, "v");
    const watch = client.watch(key, { fromRevision: revision });
    await watch.next();
    await watch.return?.();
    expect(await watch.ready()).toBe(revision - 1);
  });

  it("reports an empty key through the watch, and only once through next()", async () => {
    const watch = client.watch("");
    await expect(watch.ready()).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    await expect(watch.next()).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect(await watch.next()).toEqual({ done: true, value: undefined });
  });

  it("reads the key that it was given, even if the caller reuses the array at once", async () => {
    const at = fresh();
    await client.put(`${at}a`, "first");
    await client.put(`${at}b`, "second");
    const key = new TextEncoder().encode(`${at}a`);
    const reads = [client.get(key), client.getMulti([key]).then(([value]) => value)];
    key[key.length - 1] = "b".charCodeAt(0);
    expect((await Promise.all(reads)).map((value) => text(value!))).toEqual(["first", "first"]);
  });

  it("commits the values that it was given, even if the caller reuses the array at once", async () => {
    const key = fresh();
    const value = new TextEncoder().encode("first");
    const committed = client.txn().then({ kind: "put", key, value }).commit();
    value.fill(0);
    await committed;
    expect(await client.getString(key)).toBe("first");
  });

  it.each(["\ud800", 1])("refuses the value %j as soon as its step is added", (value) => {
    const step = { kind: "put", key: "k", value: value as string } as const;
    expect(() => client.txn().then({ kind: "txn", else: [step] })).toThrow(
      /^value (has a lone|must be)/,
    );
  });

  it("reads all pages of a range at one revision despite concurrent writes", async () => {
    const at = fresh();
    for (const key of ["a", "b", "c", "d", "e"]) await client.put(at + key, "1");
    const seen: string[] = [];
    for await (const { entries } of client.pages({ prefix: at }, { limit: 2 })) {
      for (const { key, value } of entries) seen.push(text(key).slice(at.length) + text(value));
      await client.put(`${at}e`, "2");
      await client.put(`${at}f`, "2");
    }
    expect(seen).toEqual(["a1", "b1", "c1", "d1", "e1"]);
  });

  it("continues pages after a compaction with sameRevision: false, which the error names", async () => {
    const at = fresh();
    for (const key of ["a", "b", "c"]) await client.put(at + key, "1");
    const rewrite = async (options: PagesOptions) => {
      let seen = "";
      for await (const { entries } of client.pages({ prefix: at }, { limit: 1, ...options })) {
        seen += text(entries[0]!.key).slice(at.length);
        await client.compact((await client.put(entries[0]!.key, "2")).revision);
      }
      return seen;
    };
    expect(await rewrite({ sameRevision: false })).toBe("abc");
    expect(await rewrite({ sameRevision: false, order: "descending" })).toBe("cba");
    const message = expect.stringContaining("sameRevision: false");
    await expect(rewrite({})).rejects.toMatchObject({ code: "COMPACTED", message });
    await expect(rewrite({ sameRevision: false, revision: 1 })).rejects.toThrow(
      "cannot be combined",
    );
  });

  it("reads past revisions and rejects future ones", async () => {
    const key = fresh();
    const { revision } = await client.put(key, "old");
    await client.put(key, "new");
    await client.delete(key);
    const past = await client.range(key, { revision });
    expect(past.entries.map(({ value }) => text(value))).toEqual(["old"]);
    expect(await client.range(key, { revision: revision + 2 })).toMatchObject({ count: 0 });
    await expect(client.range(key, { revision: revision + 1_000 })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
    });
  });

  it("runs nested transactions, evaluating all conditions up front", async () => {
    const at = fresh();
    await client.put(`${at}a`, "1");
    const done = await client
      .txn()
      .if({ key: `${at}a`, value: "1" }, { key: `${at}b`, exists: false })
      .then(
        { kind: "put", key: `${at}b`, value: "2" },
        {
          kind: "txn",
          if: [{ key: `${at}b`, exists: false }],
          // biome-ignore lint/suspicious/noThenProperty: the name of a transaction's part
          then: [
            { kind: "put", key: `${at}c`, value: "3" },
            { kind: "range", keys: { prefix: at }, countOnly: true },
          ],
        },
      )
      .commit();
    expect(done).toMatchObject({
      succeeded: true,
      results: [
        { kind: "put" },
        { kind: "txn", succeeded: true, results: [{ kind: "put" }, { kind: "range", count: 3 }] },
      ],
    });
    const { entries } = await client.range({ prefix: at });
    expect(entries.slice(1).map(({ modRevision }) => modRevision)).toEqual([
      done.revision,
      done.revision,
    ]);
    const refused = await client
      .txn()
      .if({ key: `${at}a`, version: { greater: 1 } })
      .then({ kind: "delete", keys: { prefix: at } })
      .else({ kind: "range", keys: `${at}a` })
      .commit();
    expect(refused).toMatchObject({ succeeded: false, results: [{ kind: "range", count: 1 }] });
  });

  it("deletes a range at one revision", async () => {
    const at = fresh();
    for (const key of ["a", "b", "c"]) await client.put(at + key, "v");
    expect(await client.deleteRange({ start: `${at}a`, end: `${at}c` })).toBe(2);
    expect(await client.deleteRange({ start: `${at}a`, end: `${at}c` })).toBe(0);
    expect((await client.scanPrefix(at)).entries.map(({ key }) => text(key))).toEqual([`${at}c`]);
  });

  it("rejects reads and watches of compacted revisions", async () => {
    const key = fresh();
    const { revision } = await client.put(key, "1");
    await client.put(key, "2");
    await client.compact(revision + 1);
    await expect(client.range(key, { revision })).rejects.toMatchObject({ code: "COMPACTED" });
    const watch = client.watch(key, { fromRevision: revision });
    await expect(watch.next()).rejects.toMatchObject({ code: "COMPACTED" });
    await expect(watch.ready()).rejects.toMatchObject({ code: "COMPACTED" });
    expect(await watch.next()).toEqual({ done: true, value: undefined });
  });

  it("grants, lists and revokes leases, deleting their keys", async () => {
    const at = fresh();
    const lease = await client.grantLease(60_000);
    const { revision } = await client.put(`${at}a`, "v", { lease });
    await client.put(`${at}b`, "v", { lease: lease.id });
    expect(await client.leases()).toContain(lease.id);
    const status = await lease.timeToLive({ keys: true });
    expect(status?.keys.map(text).sort()).toEqual([`${at}a`, `${at}b`]);
    expect(status?.remainingMs).toBeGreaterThan(30_000);
    await lease.revoke();
    expect(lease.isHeld).toBe(false);
    expect((await client.scanPrefix(at)).entries).toEqual([]);
    expect(await client.leaseTimeToLive(lease.id)).toBeUndefined();
    await expect(client.put(`${at}a`, "v", { lease: lease.id })).rejects.toMatchObject({
      code: "LEASE_NOT_FOUND",
      outcome: "rejected",
    });
    expect((await client.range(`${at}a`, { revision })).count).toBe(1);
  });

  it.each<{ how: string; put: (key: string) => Promise<unknown> }>([
    { how: "put", put: (key) => client.put(key, "v", { ttlMs: 300 }) },
    { how: "putWithTtl", put: (key) => client.putWithTtl(key, "v", 0.3) },
    {
      how: "a transaction",
      put: (key) => client.txn().then({ kind: "put", key, value: "v", ttlMs: 300 }).commit(),
    },
  ])("expires a key written by $how once its TTL has elapsed, and no earlier", async ({ put }) => {
    const key = fresh();
    const watch = client.watch(key);
    await watch.ready();
    const sentMs = performance.now();
    await put(key);
    // During a host change, the key may expire before it can be read.
    if (!isReplaced) {
      expect(await kindsOf(watch, 1)).toEqual(["put"]);
      expect(await client.getString(key)).toBe("v");
      expect(await kindsOf(watch, 1)).toEqual(["delete"]);
    } else expect(await kindsOf(watch, 2)).toEqual(["put", "delete"]);
    expect(performance.now() - sentMs).toBeGreaterThanOrEqual(300);
    await watch.return?.();
  });

  it("keeps the key's lease when a put uses keepLease", async () => {
    const key = fresh();
    const refused = { code: "KEY_NOT_FOUND", outcome: "rejected" };
    await expect(client.put(key, "1", { keepLease: true })).rejects.toMatchObject(refused);
    const lease = await client.grantLease(60_000);
    await client.put(key, "1", { lease });
    await client.put(key, "2", { keepLease: true });
    const step = { kind: "put", key, value: "3", keepLease: true } as const;
    await client.txn().if({ key, value: "2" }).then(step).commit();
    const { entries } = await client.range(key);
    expect(entries).toMatchObject([{ lease: lease.id, version: 3 }]);
    await lease.revoke();
    expect(await client.get(key)).toBeUndefined();
    for (const other of [{ lease: 5 }, { ttlMs: 5 }]) {
      const both = client.put(key, "1", { keepLease: true, ...other });
      await expect(both).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    }
  });

  it("keeps the key's lease when a compareAndSwap uses keepLease", async () => {
    const [key, keep] = [fresh(), { keepLease: true }];
    const lease = await client.grantLease(60_000);
    const leaseOfKey = async () => (await client.range(key)).entries[0]?.lease;
    await client.put(key, "1", { lease });
    expect(await client.compareAndSwap(key, "0", "3", keep)).toBe(false);
    expect(await client.compareAndSwap(key, undefined, "3", keep)).toBe(false);
    expect(await client.compareAndSwap(key, "1", "2", keep)).toBe(true);
    expect([await client.getString(key), await leaseOfKey()]).toEqual(["2", lease.id]);
    expect(await client.compareAndSwap(key, "2", "3", { keepLease: false })).toBe(true);
    expect(await leaseOfKey()).toBe(0);
    await lease.revoke();
    const missing = fresh();
    expect(await client.compareAndSwap(missing, "", "1", keep)).toBe(false);
    expect(await client.compareAndSwap(missing, undefined, "1", keep)).toBe(true);
  });

  it.each([0, -1, 0.5, Number.NaN])("rejects a TTL of %s", async (ttlMs) => {
    await expect(client.put(fresh(), "v", { ttlMs })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
    });
  });

  it.each(longTimesMs)("accepts a timeout of %d ms", async (timeoutMs) => {
    const key = fresh();
    await client.put(key, "v", { timeoutMs, ttlMs: 30 * dayMs });
    expect(await client.getString(key, { timeoutMs, consistency: "linearizable" })).toBe("v");
    const { entries } = await client.range({ prefix: key }, { timeoutMs });
    expect(entries).toHaveLength(1);
    expect(await client.listMembers({ timeoutMs })).toHaveLength(isAlone ? 1 : 3);
  });

  it("supports leases and sessions with a TTL of months", async () => {
    const lease = await client.grantLease(90 * dayMs);
    const session = await client.openSession({ ttlMs: 90 * dayMs });
    await session.put(fresh(), "v");
    await session.close();
    expect([lease.isHeld, lease.ttlMs]).toEqual([true, 90 * dayMs]);
    await lease.revoke();
  });

  it("rejects an invalid lease ID, and a lease combined with a TTL", async () => {
    const refused = { code: "INVALID_REQUEST" };
    await expect(client.put("k", "v", { lease: 5, ttlMs: 5 })).rejects.toMatchObject(refused);
    await expect(client.put("k", "v", { lease: -1 })).rejects.toMatchObject(refused);
    await expect(client.leaseTimeToLive(-1)).rejects.toMatchObject(refused);
  });

  it("writes through a session and rejects writes after the session closes", async () => {
    const at = fresh();
    const session = await client.openSession();
    expect(await session.compareAndSwap(`${at}a`, undefined, "1")).toBe(true);
    await session.put(`${at}b`, "v", { lease: session.id });
    await session.put(`${at}c`, "v");
    expect(await session.deleteRange(`${at}c`)).toBe(1);
    const { succeeded } = await session
      .txn()
      .if({ key: `${at}a`, value: "1" })
      .then({ kind: "put", key: `${at}a`, value: "2" })
      .commit();
    expect(succeeded).toBe(true);
    await session.settle();
    expect(await session.getString(`${at}a`)).toBe("2");
    await session[Symbol.asyncDispose]();
    expect((await client.scanPrefix(at)).entries).toHaveLength(1);
    await expect(session.put(at, "v")).rejects.toMatchObject({ code: "CLOSED" });
  });

  it("watches from a past revision, including previous values", async () => {
    const at = fresh();
    const { revision } = await client.put(`${at}a`, "1");
    await client.put(`${at}a`, "2");
    await client.delete(`${at}a`);
    const watch = client.watch({ prefix: at }, { fromRevision: revision, previous: true });
    expect(await watch.ready()).toBe(revision - 1);
    const events = await take(watch, 3);
    expect(events.map((event) => [event.kind, event.revision - revision])).toEqual([
      ["put", 0],
      ["put", 1],
      ["delete", 2],
    ]);
    expect(events.map(({ previous }) => previous && text(previous.value))).toEqual([
      undefined,
      "1",
      "2",
    ]);
    await client.put(`${at}b`, "live");
    expect(await kindsOf(watch, 1)).toEqual(["put"]);
    await watch.return?.();
    expect(await watch.next()).toEqual({ done: true, value: undefined });
  });

  it("resumes a watch where an earlier watch ended, and filters by event kind", async () => {
    const key = fresh();
    const first = client.watch(key);
    await first.ready();
    await client.put(key, "1");
    await kindsOf(first, 1);
    await first.return?.();
    await client.put(key, "2");
    await client.delete(key);
    const second = client.watch(key, { fromRevision: first.revision + 1, only: "delete" });
    expect(await kindsOf(second, 1)).toEqual(["delete"]);
    await second.return?.();
  });

  it("advances a watch's revision when other keys are written", async () => {
    const watch = client.watch(fresh());
    await watch.ready();
    const next = watch.next();
    const { revision } = await client.put(fresh(), "v");
    await expect.poll(() => watch.revision).toBeGreaterThanOrEqual(revision);
    await watch.return?.();
    expect(await next).toEqual({ done: true, value: undefined });
  });

  it("loses no events when a watch is read slowly", async () => {
    const key = fresh();
    const watch = client.watch(key);
    await watch.ready();
    const value = new Uint8Array(100_000);
    const count = 100;
    for (let at = 0; at < count; at += 1) await client.put(key, value);
    const revisions = (await take(watch, count)).map(({ revision }) => revision);
    expect(new Set(revisions).size).toBe(count);
    expect(revisions).toEqual([...revisions].sort((a, b) => a - b));
    await watch.return?.();
  });

  it("ends a watch on abort or on a `break` from the loop", async () => {
    const key = fresh();
    const aborting = new AbortController();
    const watch = client.watch(key, { signal: aborting.signal });
    await watch.ready();
    const next = watch.next();
    aborting.abort(new Error("enough"));
    await expect(next).rejects.toThrow("enough");
    expect(() => client.watch(key, { signal: aborting.signal })).toThrow("enough");
    const put = await client.put(key, "1");
    const seen: number[] = [];
    const again = client.watch(key, { fromRevision: put.revision });
    for await (const { revision } of again) {
      seen.push(revision);
      break;
    }
    expect(seen).toEqual([put.revision]);
    expect(await again.next()).toEqual({ done: true, value: undefined });
  });

  it("returns copies of the stored bytes, which the caller may modify", async () => {
    const key = fresh();
    const watch = client.watch(key);
    await watch.ready();
    await client.put(key, "kept");
    const [event] = await take(watch, 1);
    if (event?.kind === "put") event.record.value.fill(0);
    for (const { value } of (await client.range(key)).entries) value.fill(0);
    expect(await client.getString(key)).toBe("kept");
    await watch.return?.();
  });

  it.runIf(!isSession)("ends its watches and leases on close", async () => {
    const other = await make();
    const lease = await other.grantLease(60_000);
    const watch = other.watch(fresh());
    await watch.ready();
    const next = watch.next();
    await other.close();
    expect(await next).toEqual({ done: true, value: undefined });
    expect(lease.lost.aborted).toBe(true);
    expect(() => other.watch("k")).toThrow(/closed/);
    await expect(other.range("k")).rejects.toMatchObject({ code: "CLOSED" });
    await expect(other.deleteRange("k")).rejects.toMatchObject({ code: "CLOSED" });
    expect(await client.leaseTimeToLive(lease.id)).toMatchObject({ ttlMs: 60_000 });
  });
});

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/** Collects the next `count` events of a watch, across batches. */
async function take(watch: Watch, count: number): Promise<WatchEvent[]> {
  const events: WatchEvent[] = [];
  while (events.length < count) {
    const { value } = await watch.next();
    if (value === undefined) throw new Error("the watch has ended");
    events.push(...value.events);
  }
  return events;
}

async function kindsOf(watch: Watch, count: number): Promise<readonly string[]> {
  return (await take(watch, count)).map(({ kind }) => kind);
}

it.each([{ ttlMs: dayMs }, { expiresAt: Date.now() + dayMs }])(
  "keeps the expiry of a key when a compareAndSwap uses keepLease (%#)",
  async (end) => {
    const leader = await cluster.leader();
    const [client, key] = [leader.client(), "swapped/expiring"];
    await client.put(key, "1", end);
    await client.compareAndSwap(key, "1", "2", { keepLease: true });
    expect((await leader.admin.describeKey(key))?.expiresInMs).toBeGreaterThan(dayMs / 2);
    expect(await client.compareAndSwap(key, "2", "3")).toBe(true);
    expect((await leader.admin.describeKey(key))?.expiresInMs).toBeUndefined();
  },
);
