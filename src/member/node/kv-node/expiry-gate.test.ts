import { describe, expect, it, vi } from "vitest";
import type { PutOptions } from "../../../client/index.ts";
import { prefixRange } from "../../../store/kv/prefix-range.ts";
import { EmbeddedClient } from "../clients/embedded-client.ts";
import { NodeBackend } from "../clients/node-backend.ts";
import { put, utf8 } from "../driver/testing/commands.ts";
import { kv, putFor } from "../driver/testing/kv-commands.ts";
import { follow, outcomeOf, resolved } from "../driver/testing/outcome.ts";
import { startCluster, startLeader } from "../driver/testing/start-kv-node.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { CallDeadline } from "./call-deadline.ts";
import { Expiry } from "./expiry.ts";
import { ExpiryGate } from "./expiry-gate.ts";

const cache = { prefix: "cache/" };

/** Starts a node whose sweeps never get to any key, as if behind an endless backlog. */
async function withBacklog(kind: "expiresAt" | "ttlMs", keys = 700) {
  const running = await startLeader();
  const { clock, store, node } = running;
  const client = new EmbeddedClient(node);
  const sweeps = (["expiredAt", "expiredByWallClock"] as const).map((name) =>
    vi.spyOn(store, name).mockReturnValue(undefined),
  );
  const expiry = kind === "ttlMs" ? { ttlMs: 100 } : { expiresAt: new Date(clock.wallMs() + 100) };
  const fill = (prefix: string, length: number, options: Omit<PutOptions, "lease"> = {}) => {
    const puts = Array.from(
      { length },
      (_, at) => ({ kind: "put", key: prefix + at, value: "", ...options }) as const,
    );
    return resolved(
      clock,
      client
        .txn()
        .then(...puts)
        .commit(),
    );
  };
  await fill("cache/", keys, expiry);
  await fill("login/", 3, expiry);
  await clock.advance(1_000);
  return {
    ...running,
    client,
    fill,
    sweeps,
    has: (key: string) => store.getByString(key) !== undefined,
  };
}

describe.each(["expiresAt", "ttlMs"] as const)("a backlog of keys with %s", (kind) => {
  it("does not block calls on a large range of other keys", async () => {
    const { clock, client, store, fill } = await withBacklog(kind);
    await fill("orders/", 9_000);
    const counted = client
      .txn()
      .if({ key: { prefix: "orders/" }, count: 9_000 })
      .commit();
    const listed = client.range({ prefix: "orders/" }, { limit: 1 });
    const results = await resolved(clock, Promise.all([counted, listed]));
    expect(results).toMatchObject([{ succeeded: true }, { count: 9_000 }]);
    expect(store.leaseCount).toBe(703);
  });

  it("is passed by the expired keys of a read, a write or a watch", async () => {
    const { clock, client, store, node } = await withBacklog(kind);
    expect(await resolved(clock, client.get("login/0"))).toBeUndefined();
    expect(node.driver.metrics().expiryWaits).toBe(1);
    expect(await resolved(clock, client.compareAndSwap("login/1", undefined, "new"))).toBe(true);
    for (let at = 0; at < 200; at++) node.watch({ key: utf8(`idle/${at}`), rangeEnd: undefined });
    const { value } = await resolved(clock, client.watch("login/2").next());
    expect(value?.events).toMatchObject([{ kind: "delete" }]);
    expect(store.leaseCount).toBe(700);
    expect((await resolved(clock, client.range(cache))).count).toBe(0);
  });

  it("has few commands ahead of a write on a lone node", async () => {
    const { clock, storage, sweeps } = await withBacklog(kind, 1_500);
    storage.automatic = false;
    for (const sweep of sweeps) sweep.mockReset();
    await clock.advance(300);
    const built = sweeps.flatMap(({ mock }) => mock.results.filter(({ value }) => value));
    expect(built).toHaveLength(4);
  });
});

describe("a backlog of keys with a TTL", () => {
  it("is passed by a due lease, unless that was renewed on standby", async () => {
    const { clock, client, node, has } = await withBacklog("ttlMs");
    node.standbyChecks.push(({ id }) => id === 2);
    for (const id of [1, 2]) {
      await resolved(clock, client.grantLease(1_000, { id, keepAlive: false }));
      await resolved(clock, client.put(`lock/${id}`, "", { lease: id }));
    }
    await clock.advance(900);
    expect(has("lock/1")).toBe(true);
    await clock.advance(400);
    expect([has("lock/1"), has("lock/2")]).toEqual([false, true]);
  });

  it("makes no read fail, and no eventual read wait", async () => {
    const { clock, client, storage } = await withBacklog("ttlMs");
    storage.automatic = false;
    expect((await client.range(cache, { consistency: "eventual" })).count).toBe(700);
    expect((await resolved(clock, client.range(cache, { timeoutMs: 500 }))).count).toBe(700);
  });
});

describe("a write that waits for many expired keys", () => {
  it("is passed by writes to other keys, but not by writes to its own", async () => {
    const { clock, client, has, fill } = await withBacklog("expiresAt");
    const deleted = follow(client.deleteRange(cache));
    const steps = ["cache/new", "chained"].map(
      (key) => ({ kind: "put", key, value: "1" }) as const,
    );
    const later = [
      client
        .txn()
        .then(...steps)
        .commit(),
      client.put("chained", "2"),
    ];
    const around = ["cache", "cache0"].map((keys) => ({ kind: "delete", keys }) as const);
    await resolved(
      clock,
      client
        .txn()
        .then(...around)
        .commit(),
    );
    expect(deleted().kind).toBe("pending");
    await resolved(clock, Promise.all([...later, fill("cache/many", 20)]));
    expect(deleted()).toEqual({ kind: "resolved", value: 0 });
    expect([has("cache/new"), has("cache/many9")]).toEqual([true, true]);
    expect(await resolved(clock, client.getString("chained"))).toBe("2");
  });

  it("holds up the later writes that keep order with it, and no others", async () => {
    const { clock, client, node, has } = await withBacklog("expiresAt");
    const inOrder = (command: Uint8Array) => client.carry(command, { keepsOrder: true });
    const span = { key: utf8("cache/"), rangeEnd: utf8("cache0") };
    const deleted = follow(inOrder(kv({ kind: "deleteRange", ...span })));
    const later = Array.from({ length: 2_000 }, (_, at) => inOrder(put(`later/${at}`, "")));
    const other = new EmbeddedClient(node).carry(put("other", ""), { keepsOrder: true });
    await resolved(clock, Promise.all([other, client.put("renewal", "")]));
    expect([deleted().kind, has("later/0")]).toEqual(["pending", false]);

    const revisions = (await resolved(clock, Promise.all(later))).map(({ revision }) => revision);
    expect(deleted().kind).toBe("resolved");
    expect(revisions).toEqual(revisions.toSorted((a, b) => a - b));
  });

  it("is not passed by a write that times out behind it", async () => {
    const { clock, client, storage } = await withBacklog("expiresAt");
    storage.automatic = false;
    follow(client.deleteRange(cache));
    const put = follow(client.put("cache/new", "", { timeoutMs: 50 }));
    await clock.advance(100);
    expect(outcomeOf(put())).toBe("RATE_LIMITED rejected");
  });

  it("is awaited by its client's close", async () => {
    const { clock, client } = await withBacklog("expiresAt");
    const deleted = follow(client.deleteRange(cache));
    await resolved(clock, client.close());
    expect(deleted().kind).toBe("resolved");
  });

  it("has no effect after its timeout or abort, or if too many wait", async () => {
    const { clock, node, storage, has, fill } = await withBacklog("expiresAt");
    await fill("cache/kept", 1);
    storage.automatic = false;
    const abort = new AbortController();
    const deleteAll = kv({ kind: "deleteRange", key: utf8("cache/"), rangeEnd: utf8("cache0") });
    const deletes = [{ timeoutMs: 200 }, { timeoutMs: 50 }, { signal: abort.signal }].map(
      (options) => follow(node.write(deleteAll, options)),
    );
    const puts = Array.from({ length: 1_022 }, (_, at) =>
      follow(node.write(putFor(`cache/new${at}`, "", 0))),
    );
    abort.abort();
    await clock.advance(300);
    const refused = "RATE_LIMITED rejected";
    expect(deletes.map((state) => outcomeOf(state()))).toEqual([refused, refused, "threw"]);
    storage.automatic = true;
    storage.sync();
    await clock.advance(300);
    expect(puts.slice(-2).map((state) => outcomeOf(state()))).toEqual(["resolved", refused]);
    expect([has("cache/kept0"), has("cache/new1021")]).toEqual([true, false]);
  });

  it("is refused at once while 32 MiB wait, and waits again when those have left", async () => {
    const { clock, node, storage } = await withBacklog("expiresAt");
    storage.automatic = false;
    const deleteAll = kv({ kind: "deleteRange", key: utf8("cache/"), rangeEnd: utf8("cache0") });
    const large = putFor("cache/new", "x".repeat(1024 * 1024 - 8), 0);
    for (const _ of ["first", "again"]) {
      const writes = [deleteAll, ...Array(33).fill(large)].map((command) =>
        follow(node.write(command, { timeoutMs: 100 })),
      );
      await clock.advance(1);
      const ended = () => writes.filter((state) => state().kind !== "pending");
      expect(ended()).toEqual([writes[33]]);
      await clock.advance(200);
      expect(ended()).toEqual(writes);
    }
  });
});

it("a follower with a backlog takes its reads to the leader", async () => {
  const { clock, nodes, leader } = await startCluster();
  const expiresAt = new Date(clock.wallMs() + 60_000);
  await resolved(clock, new EmbeddedClient(leader()!.node).put("k", "v", { expiresAt }));
  await clock.advance(500);
  const link = {
    hasPeers: true,
    atLeader: async () => "here",
    forward: async () => "at the leader",
  };
  const backend = new NodeBackend(nodes.find((one) => one !== leader())!.node, link as never);
  expect(await backend.get("k", undefined)).toBe("here");
  clock.setWall(61_000);
  expect(await backend.get("k", undefined)).toBe("at the leader");
});

it("a lone node expires more at once only while its leases do not decrease", async () => {
  const inFlight: (() => void)[] = [];
  let leaseCount = 1_000;
  new Expiry(
    { expiredAt: () => ({ kind: "expire", leases: [] }) },
    { nowMs: () => 0 },
    () => new Promise((resolve) => inFlight.push(resolve)),
    () => ({ isOnlyMember: true, leaseCount }),
  ).pump();
  for (const [change, commands] of [
    [1, 16],
    [-1, 4],
  ] as const) {
    for (let round = 0; round < 40; round++) {
      leaseCount += change;
      inFlight.shift()!();
      await Promise.resolve();
    }
    expect(inFlight).toHaveLength(commands);
  }
});

describe("the calls that wait for expiry", () => {
  /** A gate in front of one overdue key, which stays until the test removes it. */
  function blocked(wallClock: boolean) {
    const clock = new VirtualClock();
    const leases = [{ id: 1 }];
    const driver = {
      time: { clock, nowMs: () => clock.nowMs() },
      options: { requestTimeoutMs: 100, retryAfterMs: 7 },
      counters: { expiryWaits: 0, rateLimited: 0 },
      leads: true,
      blockEndedMs: () => Number.NEGATIVE_INFINITY,
      checkServing: () => undefined,
    };
    const store = {
      findOverdue: () => ({ leases, isComplete: true }),
      rangesOf: (command: Uint8Array) => [prefixRange(`${Buffer.from(command)}/`)],
    };
    const removals: number[] = [];
    const urgent = { remove: () => void removals.push(clock.nowMs()) };
    const checkLeads = () => expect(driver.leads, "leads").toBe(true);
    const gate = new ExpiryGate({ driver, store, urgent, checkLeads });
    const read = (options = {}) =>
      gate.removed(() => [], [{ wallClock }], new CallDeadline(driver, options));
    let writes = 0;
    const write = async () => gate.hold(utf8(`key ${++writes}`), undefined, async () => "proposed");
    return { clock, driver, leases, removals, gate, read, write };
  }

  it.each([
    { call: "read", wallClock: true, limit: 10_000, beyond: "RATE_LIMITED rejected" },
    { call: "read", wallClock: false, limit: 10_000, beyond: "resolved" },
    { call: "write", wallClock: true, limit: 1_024, beyond: "RATE_LIMITED rejected" },
  ])("are limited to $limit $call calls at a time (wall clock: $wallClock)", async (given) => {
    const bed = blocked(given.wallClock);
    // The virtual clock is slow with this many timers.
    const timers: (() => void)[] = [];
    bed.clock.setTimer = (_, callback) => ({ id: timers.push(callback), cancel: () => undefined });
    for (const round of [1, 2]) {
      const calls = Array.from({ length: given.limit + 1 }, () => follow(bed[given.call]()));
      await bed.clock.advance(0);
      expect(calls.slice(-2).map((state) => outcomeOf(state()))).toEqual(["pending", given.beyond]);
      expect(bed.driver.counters).toEqual({
        expiryWaits: round * given.limit,
        rateLimited: given.wallClock ? round : 0,
      });
      const lease = bed.leases.pop()!;
      for (const fire of timers.splice(0)) fire();
      await bed.clock.advance(0);
      expect(outcomeOf(calls[0]!())).toBe("resolved");
      bed.leases.push(lease);
    }
  });

  it("spend at most half of their time on a key with a TTL", async () => {
    const { clock, read } = blocked(false);
    const state = follow(read({ timeoutMs: 1_000 }));
    await clock.advance(400);
    expect(outcomeOf(state())).toBe("pending");
    await clock.advance(100);
    expect(outcomeOf(state())).toBe("resolved");
  });

  it.each([
    { leads: true, says: "still removing expired keys" },
    { leads: false, says: "the leader has not removed it" },
  ])("fail at their deadline: $says", async ({ leads, says }) => {
    const { clock, driver, read } = blocked(true);
    driver.leads = leads;
    const failed = read().catch((error) => error);
    await clock.advance(100);
    const error = { code: "CLUSTER_UNAVAILABLE", message: expect.stringContaining(says) };
    expect(await failed).toMatchObject(error);
  });

  it("end when they are aborted, or when the node stops serving", async () => {
    const { clock, driver, read } = blocked(false);
    const abort = new AbortController();
    const ended = Promise.allSettled([read({ signal: abort.signal }), read()]);
    abort.abort(new Error("aborted"));
    driver.checkServing = () => expect.unreachable("closed");
    await clock.advance(1);
    expect((await ended).map(({ reason }) => reason?.message)).toEqual([
      "aborted",
      expect.stringContaining("closed"),
    ]);
  });

  it("keep their order after the last overdue key has gone, and hold up no other key", async () => {
    const { clock, leases, gate, write } = blocked(true);
    const held = write();
    leases.pop();
    const passes = () => ["key 1", "key 2"].map((key) => gate.removeBefore(utf8(key)));
    expect([gate.isActive, ...passes()]).toEqual([true, false, true]);
    await resolved(clock, held);
    expect([Boolean(gate.isActive), ...passes()]).toEqual([false, true, true]);
  });

  it("propose no removal on a node that does not lead", () => {
    const { driver, gate, removals } = blocked(true);
    driver.leads = false;
    expect(() => gate.removeBefore(utf8("key 1"))).toThrow("leads");
    expect(removals).toEqual([]);
  });

  it("back off only while the same key is in the way", async () => {
    const { clock, leases, removals, write } = blocked(true);
    const refused = write().catch((error) => error);
    await clock.advance(5);
    leases[0] = { id: 2 };
    await clock.advance(100);
    const delays = removals.slice(1, 6).map((atMs, at) => atMs - removals[at]!);
    expect(delays).toEqual([1, 2, 4, 1, 2]);
    expect(await refused).toMatchObject({ code: "RATE_LIMITED", retryAfterMs: 7 });
  });
});
