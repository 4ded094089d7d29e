import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../base/ids.ts";
import type { Txn } from "../../../client/index.ts";
import { EmbeddedClient } from "../clients/embedded-client.ts";
import { watchEvents } from "../driver/testing/kv-commands.ts";
import { follow, outcomeOf, resolved } from "../driver/testing/outcome.ts";
import { followerOf, SnapshotCluster } from "../driver/testing/snapshot-cluster.ts";

const hour = 3_600_000;

/** Starts a cluster with the key "k", which expires in an hour, and the lasting key "other". */
async function withExpiringKey() {
  const cluster = await SnapshotCluster.start();
  const { clock } = cluster;
  const client = new EmbeddedClient(cluster.leader().node);
  const expiresAt = new Date(clock.wallMs() + hour);
  await resolved(clock, client.put("k", "v", { expiresAt }));
  await resolved(clock, client.put("other", "v"));
  await cluster.agreed();
  return { cluster, clock, client, expiresAt };
}

describe("a key with expiresAt", () => {
  it("is deleted on time, at the same revision on all nodes", async () => {
    const cluster = await SnapshotCluster.start();
    const { clock } = cluster;
    const events = ([1, 2, 3] as never[]).map((id) => watchEvents(cluster.node(id)));
    const client = new EmbeddedClient(cluster.leader().node);
    const dueMs = clock.nowMs() + 3_000;
    const expiresAt = new Date(clock.wallMs() + 3_000);
    const { revision } = await resolved(clock, client.put("k", "v", { expiresAt }));
    await clock.advance(4_000);
    for (const seen of events) {
      const [gone, ...others] = seen.filter(({ deleted }) => deleted);
      expect([gone?.revision, others]).toEqual([revision + 1, []]);
      expect(gone!.atMs).toBeGreaterThanOrEqual(dueMs - 1);
      expect(gone!.atMs).toBeLessThan(dueMs + 300);
    }
  });

  it("causes no writes while it waits", async () => {
    const { cluster, clock } = await withExpiringKey();
    const { lastLogIndex } = cluster.leader().node.status();
    await clock.advance(20_000);
    expect(cluster.leader().node.status().lastLogIndex).toBe(lastLogIndex);
  });

  const fails = { key: "other", exists: false };
  const rangeStep = { kind: "range", keys: { prefix: "k" } } as const;
  const noKey = expect.objectContaining({ entries: [], count: 0 });
  const resultOf = async (txn: Txn) => (await txn.commit()).results[0];
  const calls: Record<string, [(client: EmbeddedClient) => Promise<unknown>, unknown]> = {
    get: [(client) => client.get("k"), undefined],
    "a lease read": [(client) => client.get("k", { consistency: "lease" }), undefined],
    "an eventual read": [(client) => client.get("k", { consistency: "eventual" }), undefined],
    getLocal: [async (client) => client.getLocal("k"), undefined],
    getMulti: [(client) => client.getMulti(["k"]), [undefined]],
    "an eventual getMulti": [(c) => c.getMulti(["k"], { consistency: "eventual" }), [undefined]],
    scanPrefix: [async (client) => (await client.scanPrefix("")).entries.length, 1],
    "an eventual range": [
      async (client) => (await client.range({ prefix: "" }, { consistency: "eventual" })).count,
      1,
    ],
    delete: [(client) => client.delete("k"), false],
    deleteRange: [(client) => client.deleteRange({ prefix: "" }), 1],
    compareAndSwap: [(client) => client.compareAndSwap("k", undefined, "new"), true],
    "a transaction": [
      async (client) => (await client.txn().if({ key: "k", exists: true }).commit()).succeeded,
      false,
    ],
    "a count compare": [
      async (c) =>
        (
          await c
            .txn()
            .if({ key: { prefix: "" }, count: 1 })
            .commit()
        ).succeeded,
      true,
    ],
    "a range in a then branch": [(c) => resultOf(c.txn().then(rangeStep)), noKey],
    "a range in an else branch": [(c) => resultOf(c.txn().if(fails).else(rangeStep)), noKey],
    "a delete in an else branch": [
      (c) => resultOf(c.txn().if(fails).else({ kind: "delete", keys: "k" })),
      expect.objectContaining({ deleted: 0 }),
    ],
    "a nested else branch": [
      (c) =>
        resultOf(
          c
            .txn()
            .if(fails)
            .else({ kind: "txn", if: [fails], else: [rangeStep] }),
        ),
      expect.objectContaining({ results: [noKey] }),
    ],
    "a put that keeps the expiry": [
      (client) => client.put("k", "w", { keepLease: true }).catch(({ code }) => code),
      "KEY_NOT_FOUND",
    ],
  };

  it.each(Object.keys(calls))("is not seen by %s before the leader's next tick", async (name) => {
    const { clock, client } = await withExpiringKey();
    const [call, expected] = calls[name]!;
    clock.setWall(hour);
    expect(await resolved(clock, call(client))).toEqual(expected);
  });

  it.each(["delete", "compareAndSwap", "a transaction"])(
    "is not seen by %s on a new leader that has yet to apply the put",
    async (name) => {
      const cluster = await SnapshotCluster.start();
      const { clock } = cluster;
      const expiresAt = new Date(clock.wallMs() + hour);
      await resolved(clock, new EmbeddedClient(cluster.leader().node).put("k", "v", { expiresAt }));
      const ids = [1, 2, 3] as NodeId[];
      for (const id of ids) cluster.crash(id);
      clock.setWall(hour);
      for (const id of ids) await cluster.startNode(id);
      const elected = () =>
        ids.map((id) => cluster.node(id).node).find((node) => node.status().role === "leader");
      await clock.advanceUntil(() => elected() !== undefined);
      const client = new EmbeddedClient(elected()!);
      const [call, expected] = calls[name]!;
      expect(elected()!.store.keys).toBe(0);
      await expect(resolved(clock, call(client))).rejects.toMatchObject({ code: "LEADER_CHANGED" });
      await clock.advanceUntil(() => cluster.leads() !== undefined);
      expect(await resolved(clock, call(client))).toEqual(expected);
    },
  );

  it("is hidden from eventual reads on a node without a leader, where a scan fails", async () => {
    const { cluster, clock } = await withExpiringKey();
    const id = followerOf(cluster);
    cluster.network.cut(id);
    clock.setWall(hour);
    const client = new EmbeddedClient(cluster.node(id).node);
    const options = { consistency: "eventual", timeoutMs: 500 } as const;
    expect(await resolved(clock, client.get("k", options))).toBeUndefined();
    expect((await resolved(clock, client.scanPrefix("other", options))).entries).toHaveLength(1);
    const scan = follow(client.scanPrefix("k", options));
    await clock.advance(600);
    expect(outcomeOf(scan())).toContain("CLUSTER_UNAVAILABLE");
  });

  it("loses its expiry with a plain put, and keeps it with keepLease", async () => {
    const { clock, client, expiresAt } = await withExpiringKey();
    await resolved(clock, client.put("kept", "v", { expiresAt }));
    await resolved(clock, client.put("kept", "w", { keepLease: true }));
    await resolved(clock, client.put("k", "w"));
    clock.setWall(hour);
    expect(await resolved(clock, client.getString("kept"))).toBeUndefined();
    expect(await resolved(clock, client.getString("k"))).toBe("w");
  });

  it("keeps its time in a snapshot", async () => {
    const { cluster, clock } = await withExpiringKey();
    const id = followerOf(cluster);
    await cluster.snapshot(cluster.node(id));
    const deadlineMs = cluster.node(id).store.nextWallDeadlineMs;
    cluster.crash(id);
    await cluster.startNode(id);
    expect(deadlineMs).toBeGreaterThan(clock.wallMs());
    expect(cluster.node(id).store.nextWallDeadlineMs).toBe(deadlineMs);
    expect(await cluster.agreed()).toBe(true);
  });

  it("delays only the calls that touch it when thousands expire at once", async () => {
    const { clock, client, expiresAt } = await withExpiringKey();
    const puts = Array.from({ length: 5_000 }, (_, at) => client.put(`s/${at}`, "", { expiresAt }));
    await resolved(clock, Promise.all(puts));
    clock.setWall(hour);
    const other = follow(client.scanPrefix("other", { consistency: "eventual" }));
    const counted = client.range({ prefix: "s/" }, { countOnly: true });
    const deleted = client.deleteRange({ prefix: "s/" });
    await clock.turn();
    expect(other().kind).toBe("resolved");
    expect((await resolved(clock, counted)).count).toBe(0);
    expect(await resolved(clock, deleted)).toBe(0);
  });

  it.each([
    { options: { expiresAt: 60_000 }, says: "such as Date.now() + 60_000, got 60000" },
    { options: { expiresAt: new Date(Number.NaN) }, says: "must be a valid Date" },
    { options: { expiresAt: "tomorrow" as never }, says: "expiresAt must be a Date" },
    {
      options: { expiresAt: new Date(), ttlMs: 5 },
      says: "expiresAt and ttlMs cannot be combined",
    },
  ])("is refused with $options", async ({ options, says }) => {
    const { client } = await withExpiringKey();
    await expect(client.put("k", "v", options)).rejects.toThrow(says);
    expect(() => client.txn().then({ kind: "put", key: "k", value: "", ...options })).toThrow(says);
  });
});
