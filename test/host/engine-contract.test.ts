// @group processes
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  map,
  observe,
  records,
  runAsLeader,
  schedule,
  type Transaction,
  transact,
  withLock,
} from "../../src/coordination/index.ts";
import { engineKinds } from "./engine-kinds.ts";

// The contract of `Engine`. Threaded engines run the build output, so build first.

const MIB = 1024 * 1024;
const never = new Promise<never>(() => undefined);

/** Returns a promise and the function that resolves it. */
function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

describe.each(engineKinds)("$name", ({ start }) => {
  it("reports its leader, members, metrics and state", async () => {
    const engine = await start();
    const leader = await engine.waitReady();
    expect(engine).toMatchObject({
      identity: { nodeId: 1, clusterId: expect.stringMatching(/^[0-9a-f]+$/) },
      leaderInfo: leader,
      isLeader: true,
      address: undefined,
      state: "running",
    });
    const [leaders, members] = [engine.leaderChangeNotifier(), engine.watchMembership()];
    expect((await leaders.next()).value).toEqual(leader);
    expect((await members.next()).value).toMatchObject({ members: [1], learners: [] });
    const before = await engine.metrics();
    await engine.client().put("a", "1");
    expect((await engine.metrics()).proposals).toBeGreaterThan(before.proposals);

    await engine.close();
    expect([engine.state, await engine.closed]).toEqual(["closed", undefined]);
    for await (const _ of leaders);
    expect(await members.next()).toMatchObject({ done: true });
    await expect(engine.client().put("a", "2")).rejects.toMatchObject({ code: "CLOSED" });
    await expect(engine.admin.members()).rejects.toMatchObject({ code: "CLOSED" });
  });

  it("manages members, backups and users", async () => {
    const engine = await start();
    const { admin, auth } = engine;
    await engine.client().put("a", "a value in the backup");
    expect(await admin.members()).toMatchObject({ members: [{ id: 1 }] });
    expect(await engine.client().listMembers()).toEqual((await admin.members()).members);
    expect(await admin.status()).toMatchObject({ nodeId: 1, role: "leader", keys: 1 });
    await expect(admin.removeMember(1)).rejects.toMatchObject({ outcome: "rejected" });
    const pieces: Uint8Array[] = [];
    for await (const piece of admin.downloadSnapshot()) pieces.push(piece);
    expect(Buffer.concat(pieces).includes("a value in the backup")).toBe(true);

    await auth.addUser("root");
    await auth.createToken("root", "scripts");
    await auth.grantRole("root", "root");
    await auth.enable();
    expect(await auth.describe()).toMatchObject({ enabled: true, users: [{ name: "root" }] });
    expect(await engine.client().getString("a")).toBe("a value in the backup");
    const signal = AbortSignal.abort("not now");
    await expect(auth.addRole("late", { signal })).rejects.toBe("not now");
  });

  it("applies the configured size limits", async () => {
    const limits = { valueBytesMax: 5 * MIB, requestBytesMax: 12 * MIB, segmentBytes: 32 * MIB };
    const client = (await start(limits)).client();
    await client.put("large", new Uint8Array(5 * MIB));
    expect((await client.scanPrefix("")).entries[0]?.value).toHaveLength(5 * MIB);
    await expect(client.put("larger", new Uint8Array(5 * MIB + 1))).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringMatching(/value_?bytes_?max/i),
    });
  });

  it("queues a burst of writes and applies them in order", async () => {
    const client = (await start({ requestTimeoutMs: 50_000 })).client();
    const puts = Array.from({ length: 12_000 }, (_, at) => client.put("a", String(at)));
    const revisions = (await Promise.all(puts)).map(({ revision }) => revision);
    expect(revisions.findIndex((revision, at) => revision !== revisions[0]! + at)).toBe(-1);
  });

  it("can drain a full store under a lock", async () => {
    const client = (await start({ storeBytesMax: 4 * MIB })).client();
    const value = new Uint8Array(100_000);
    const fill = async (): Promise<void> => {
      for (let at = 0; at < 100; at++) await client.put(`todo/${at}`, value);
    };
    await expect(fill()).rejects.toMatchObject({ code: "DISK_FULL" });
    await withLock(client, "drain", async () => {
      await transact(client, (tx) => {
        tx.delete("todo/0");
        tx.put("done/0", value);
      });
      expect(await client.delete("todo/1")).toBe(true);
    });
  });

  it("refuses a key beyond keysMax without retrying", async () => {
    const client = (await start({ keysMax: 1 })).client();
    await client.put("a", "1");
    const put = client.put("b", "1", { timeoutMs: Number.POSITIVE_INFINITY });
    await expect(put).rejects.toMatchObject({ code: "RATE_LIMITED", outcome: "rejected" });
  });

  it("commits a transaction whose function outlasts its timeoutMs", async () => {
    const client = (await start()).client();
    const work = async (tx: Transaction) => {
      for (let at = 0; at < 20; at++) await tx.get(`read/${at}`);
      tx.put("a", "1");
    };
    await transact(client, work, { timeoutMs: 1 });
    expect(await client.getString("a")).toBe("1");
  });

  it("never returns a key after its expiresAt", async () => {
    const client = (await start()).client();
    await client.put("past", "1", { expiresAt: Date.now() - 1 });
    await client.put("future", "1", { expiresAt: new Date(Date.now() + 3_600_000) });
    for (const consistency of ["eventual", "lease", "linearizable"] as const) {
      expect(await client.getString("past", { consistency })).toBeUndefined();
      expect(await client.getString("future", { consistency })).toBe("1");
    }
    expect(await client.compareAndSwap("past", undefined, "2")).toBe(true);
  });

  it("needs no socket or lease for each client", async () => {
    const engine = await start();
    const request = () => withLock(engine.client(), "invoices", () => undefined);
    const descriptors = () => readdirSync("/dev/fd").length;
    await request();
    const before = descriptors();
    for (let at = 0; at < 30; at++) await request();
    expect(descriptors()).toBeLessThan(before + 10);
    // A guest also has the lease of its write session.
    expect((await engine.client().leases()).length).toBeLessThanOrEqual(2);
  });

  it("ends only a client's own watches when that client closes", async () => {
    const engine = await start();
    const [closing, other] = [engine.client(), engine.client()];
    const [ended, kept] = [closing.watch("a"), other.watch("a")];
    await Promise.all([ended.ready(), kept.ready()]);
    await closing.close();
    await other.put("a", "1");
    expect(await ended.next()).toMatchObject({ done: true });
    expect((await kept.next()).value?.events).toHaveLength(1);
  });

  it("names the caller in the stack of every error", async () => {
    const engine = await start();
    const client = engine.client();
    await client.put("a", "1");
    await client.compact((await client.put("a", "2")).revision);
    const calls: Record<string, () => Promise<unknown>> = {
      put: () => client.put("a", "x", { lease: 99_999 }),
      get: () => client.get("k".repeat(5_000)),
      range: () => client.range("a", { revision: 9_999 }),
      txn: () => client.txn().then({ kind: "put", key: "b", value: "", keepLease: true }).commit(),
      compact: () => client.compact(9_999),
      "watch.next": () => client.watch("a", { fromRevision: 1 }).next(),
      "watch.ready": () => client.watch("a", { fromRevision: 1 }).ready(),
      update: () => records(client, "r/").update("a", () => Number.NaN),
      admin: () => engine.admin.promoteMember(7),
      auth: () => engine.auth.deleteUser("nobody"),
      lock: () => withLock(client, "q", () => withLock(client, "q", () => 1, { timeoutMs: 20 })),
    };
    async function usersFunction(call: () => Promise<unknown>): Promise<void> {
      await call();
    }
    const untraced: string[] = [];
    for (const [name, call] of Object.entries(calls)) {
      const stack = await usersFunction(call).then(
        () => "no error",
        (error: Error) => String(error.stack),
      );
      if (!stack.includes("usersFunction")) untraced.push(`${name}: ${stack}`);
    }
    expect(untraced).toEqual([]);
  });

  it("starts, serves and closes under fake timers", async () => {
    const toFake = [
      "setTimeout",
      "setInterval",
      "setImmediate",
      "Date",
      "performance",
      "hrtime",
    ] as const;
    vi.useFakeTimers({
      now: 0,
      toFake: [...toFake, "clearTimeout", "clearInterval", "queueMicrotask"],
    });
    onTestFinished(() => void vi.useRealTimers());
    const engine = await start();
    const client = engine.client();
    const watch = client.watch("a");
    await watch.ready();
    await withLock(client, "l", async (lock) => {
      vi.advanceTimersByTime(3_600_000);
      await lock.put("a", "1");
      await expect(withLock(client, "l", () => 1, { timeoutMs: 20 })).rejects.toMatchObject({
        code: "WAIT_TIMEOUT",
      });
    });
    expect((await watch.next()).value?.events).toHaveLength(1);
    await client.put("b", "1", { expiresAt: Date.now() + 60_000 });
    expect(await client.getString("b")).toBe("1");
    await engine.close();
  });

  describe("close", () => {
    it("ends a leader and a candidate normally, and serves the leader until it returns", async () => {
      const engine = await start();
      const client = engine.client();
      const leads = gate();
      const leader = runAsLeader(client, "mailer", async ({ signal }) => {
        leads.open();
        await once(signal, "abort");
        await client.put("last words", "saved");
        return await client.getString("last words");
      });
      const candidate = runAsLeader(client, "mailer", ({ signal }) =>
        sleep(1e6, "woke", { signal }),
      );
      await leads.opened;
      await engine.close();
      expect(await Promise.all([leader, candidate])).toEqual(["saved", undefined]);
    });

    it("waits for a scheduled run, and refuses callers that wait for a lock", async () => {
      const engine = await start();
      const client = engine.client();
      const [runs, holds, mayEnd] = [gate(), gate(), gate()];
      const order: string[] = [];
      const job = schedule(client, "job", "* * * * * *", async () => {
        runs.open();
        await mayEnd.opened;
        await client.put("job", "done");
        order.push("run");
      });
      const holder = withLock(client, "l", () => {
        holds.open();
        return mayEnd.opened;
      });
      await Promise.all([runs.opened, holds.opened]);
      const waiter = withLock(client, "l", () => order.push("waiter"));
      const closed = engine.close().then(() => order.push("closed"));
      await expect(waiter).rejects.toMatchObject({ code: "CLOSED" });
      expect(engine.state).not.toBe("closed");
      mayEnd.open();
      await Promise.all([closed, holder]);
      expect([order, job.ended.aborted]).toEqual([["run", "closed"], true]);
    });

    it("ends loops over watches, maps and elections normally", async () => {
      const engine = await start();
      const client = engine.client();
      const [watch, shared, leaders] = [client.watch("a"), map(client, "m/"), observe(client, "e")];
      await Promise.all([watch.ready(), shared.ready(), leaders.next()]);
      const ends = Promise.all([watch.next(), shared.changes().next(), leaders.next()]);
      await engine.close();
      expect((await ends).map(({ done }) => done)).toEqual([true, true, true]);
    });

    it("gives up on work that ignores its signal after closeTimeoutMs", async () => {
      const engine = await start({ closeTimeoutMs: 50 });
      const holds = gate();
      let held: AbortSignal | undefined;
      void withLock(engine.client(), "l", ({ signal }) => {
        held = signal;
        holds.open();
        return never;
      });
      await holds.opened;
      await engine.close();
      expect([engine.state, held?.aborted]).toEqual(["closed", true]);
    });
  });
});
