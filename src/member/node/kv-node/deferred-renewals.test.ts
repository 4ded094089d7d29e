import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../base/ids.ts";
import { put, utf8 } from "../driver/testing/commands.ts";
import { grant, keepAlive, kv, putBound, putFor } from "../driver/testing/kv-commands.ts";
import { resolved } from "../driver/testing/outcome.ts";
import { type RunningKvNode, startCluster, startLeader } from "../driver/testing/start-kv-node.ts";

const ttlsMs = [3_000, 10_000, 10_000, 45_000];
const stepMs = 250;

/** Holders that renew their leases three times per TTL, and know what they were promised. */
class Holders {
  running: RunningKvNode;
  readonly leases = ttlsMs.map((ttlMs, at) => ({ id: at + 1, ttlMs, renewedMs: 0, isAlive: true }));

  private constructor(running: RunningKvNode) {
    this.running = running;
  }

  static async on(running: RunningKvNode): Promise<Holders> {
    const holders = new Holders(running);
    for (const lease of holders.leases) {
      lease.renewedMs = running.clock.nowMs();
      await holders.write(grant(lease.id, lease.ttlMs));
      await holders.write(putBound(`lock/${lease.id}`, lease.id));
    }
    return holders;
  }

  static async atRest(): Promise<Holders> {
    const holders = await Holders.on(await startLeader({ options: { historyRetentionMs: 0 } }));
    await holders.run(60_000);
    return holders;
  }

  write(command: Uint8Array) {
    return resolved(this.running.clock, this.running.node.write(command));
  }

  /** Lets time pass, and checks that no lease ends before its TTL has. */
  async run(forMs: number): Promise<void> {
    const { clock, node, store } = this.running;
    for (let passedMs = 0; passedMs < forMs; passedMs += stepMs) {
      const nowMs = clock.nowMs();
      const due = this.leases.filter(
        (one) => one.isAlive && nowMs - one.renewedMs >= one.ttlMs / 3,
      );
      await resolved(clock, Promise.all(due.map(({ id }) => node.write(keepAlive(id)))));
      for (const lease of due) lease.renewedMs = nowMs;
      await clock.advance(stepMs);
      for (const { id, ttlMs, renewedMs } of this.leases)
        if (clock.nowMs() < renewedMs + ttlMs - 1) expect(store.grantedLease(id)).toBeDefined();
    }
  }

  async restart(how: "crash" | "close"): Promise<void> {
    const { clock, node, storage } = this.running;
    if (how === "close") await resolved(clock, node.driver.close());
    else {
      storage.crash();
      storage.loseUnsealed();
    }
    this.running = await startLeader({ clock, storage });
  }

  /** Stops all renewals, and returns by how much the latest lease outlasts its promise. */
  async lateness(): Promise<number> {
    for (const lease of this.leases) lease.isAlive = false;
    let lateMs = 0;
    while (this.leases.some(({ id }) => this.running.store.grantedLease(id))) {
      const { clock, store } = this.running;
      for (const { id, ttlMs, renewedMs } of this.leases)
        if (store.grantedLease(id)) lateMs = Math.max(lateMs, clock.nowMs() - renewedMs - ttlMs);
      await this.run(stepMs);
    }
    return lateMs;
  }
}

describe("An idle node without peers", () => {
  it("writes nothing for renewals, and still reports and keeps their deadlines", async () => {
    const holders = await Holders.atRest();
    const { clock, node, storage } = holders.running;
    await holders.write(kv({ kind: "leaseGrant", id: 9, ttlMs: 3_600_000, session: true }));
    await holders.run(40_000);
    storage.writes.length = 0;
    await holders.run(120_000);
    expect(storage.writes).toEqual([]);
    const { id, ttlMs, renewedMs } = holders.leases[1]!;
    const status = await resolved(clock, node.query({ kind: "leaseTimeToLive", id, keys: false }));
    const remainingMs = expect.closeTo(renewedMs + ttlMs - clock.nowMs(), -1);
    expect(status).toMatchObject({ remainingMs });
    expect(await holders.lateness()).toBeLessThan(50);
  });

  it("logs them in one piece with the next write", async () => {
    const holders = await Holders.atRest();
    const { writes } = holders.running.storage;
    writes.length = 0;
    await holders.write(putFor("k", "v", 1_000));
    expect(writes.map(({ entries, joined }) => [entries.length, joined?.size])).toEqual([[5, 3]]);
  });

  it("logs them when it closes, so that a restart extends no lease", async () => {
    const holders = await Holders.atRest();
    await holders.restart("close");
    expect(await holders.lateness()).toBeLessThan(stepMs);
  });

  it("logs them before it gets a peer", async () => {
    const holders = await Holders.atRest();
    const { clock, node, storage } = holders.running;
    storage.writes.length = 0;
    const learner = { nodeId: 2 as NodeId, address: "b:1", status: "promotable" } as const;
    await resolved(clock, node.driver.changeMembership({ kind: "addNode", ...learner }));
    const kinds = storage.writes.flatMap(({ entries }) => entries.map((one) => one.payload.kind));
    expect(kinds.lastIndexOf("command")).toBe(3);
    expect(kinds).toHaveLength(5);
    const { count } = node.deferred;
    await holders.run(20_000);
    expect(node.deferred.count).toBe(count);
  });

  it("refuses to renew a lease that was revoked during the rest", async () => {
    const holders = await Holders.atRest();
    await holders.write(kv({ kind: "leaseRevoke", id: 1 }));
    await expect(holders.write(keepAlive(1))).rejects.toMatchObject({ code: "LEASE_NOT_FOUND" });
  });

  it("expires a key with a long TTL on time, and a crash delays that by at most its gap", async () => {
    const holders = await Holders.atRest();
    await holders.write(putFor("k", "v", 3_600_000));
    const { count } = holders.running.node.deferred;
    await holders.run(300_000);
    expect(holders.running.node.deferred.count).toBeGreaterThan(count);
    await holders.restart("crash");
    const { clock, store, node } = holders.running;
    const deadlineMs = store.nextDeadlineBesides((id) => id <= ttlsMs.length)!;
    expect(deadlineMs - node.driver.time.nowMs()).toBeLessThan(3_300_000 + 37_000);
    clock.stall(3_340_000);
    await clock.advance(1_000);
    expect(store.get(utf8("k"))).toBeUndefined();
  });

  it("never ends a lease early, whatever interrupts its rest", async () => {
    const event = fc.constantFrom("crash", "close", "put", "putFor", "death");
    const steps = fc.array(fc.tuple(fc.nat(40_000), event, fc.nat(3)), { maxLength: 5 });
    const property = fc.property(steps, async (plan) => {
      const holders = await Holders.atRest();
      for (const [afterMs, kind, at] of plan) {
        await holders.run(afterMs);
        if (kind === "crash" || kind === "close") await holders.restart(kind);
        else if (kind === "death") holders.leases[at]!.isAlive = false;
        else await holders.write(kind === "put" ? put("k", "v") : putFor("k", "v", 2_000));
      }
      const crashes = plan.filter(([, kind]) => kind === "crash" || kind === "close").length;
      expect(await holders.lateness()).toBeLessThan(50 + crashes * Math.max(...ttlsMs));
    });
    await fc.assert(property, { numRuns: 25 });
  });
});

it("logs every renewal in a cluster", async () => {
  const leader = (await startCluster()).leader()!;
  await (await Holders.on(leader)).run(40_000);
  expect(leader.node.deferred.count).toBe(0);
});
