import { describe, expect, it, vi } from "vitest";
import { dequeue } from "../../../client/api/kv/enqueue.ts";
import { RESTARTS_MAX } from "../driver/block-watch.ts";
import { grant, putBound } from "../driver/testing/kv-commands.ts";
import { follow, outcomeOf, resolved } from "../driver/testing/outcome.ts";
import { type KvNodeParts, startCluster, startLeader } from "../driver/testing/start-kv-node.ts";
import { EmbeddedClient } from "./embedded-client.ts";

const blockMs = 32_000;

async function arrange(parts?: KvNodeParts) {
  const running = await startLeader(parts);
  const { clock, storage } = running;
  /** Blocks the event loop, and resolves with the results of `calls` once the disk responds. */
  const acrossBlock = async <T>(calls: Promise<T>[]) => {
    const all = Promise.all(calls);
    follow(all);
    clock.stall(blockMs);
    await clock.advance(300);
    storage.automatic = true;
    storage.sync();
    return await resolved(clock, all);
  };
  return { ...running, client: new EmbeddedClient(running.node), acrossBlock };
}

/** Stores a key that has expired, but that no sweep removes. */
async function withExpiredKey() {
  const running = await arrange();
  const { clock, client, store } = running;
  vi.spyOn(store, "expiredByWallClock").mockReturnValue(undefined);
  const expiresAt = new Date(clock.wallMs() + 100);
  await resolved(clock, client.put("login", "old", { expiresAt }));
  await clock.advance(200);
  return running;
}

describe("a call with the default timeout on a lone node whose process blocks", () => {
  it.each([
    { name: "a small write", value: "1", options: {} },
    { name: "a large write", value: "x".repeat(10_000), options: {} },
    { name: "a large write with a TTL", value: "x".repeat(10_000), options: { ttlMs: 60_000 } },
  ])("proposes $name before the writes that follow the block", async ({ value, options }) => {
    const { clock, client } = await arrange();
    const first = client.put("k", value, options);
    clock.stall(blockMs);
    await resolved(clock, Promise.all([first, client.put("k", "later")]));
    expect(await resolved(clock, client.getString("k"))).toBe("later");
  });

  it("waits for the sync of a proposed write", async () => {
    const { clock, client, storage, acrossBlock } = await arrange();
    storage.automatic = false;
    const swap = client.compareAndSwap("k", undefined, "1");
    await clock.advance(1);
    expect(await acrossBlock([swap])).toEqual([true]);
  });

  it("keeps the place of a write that waits for capacity", async () => {
    const options = { pendingProposalsMax: 1 };
    const { clock, client, storage, acrossBlock } = await arrange({ options });
    storage.automatic = false;
    const swaps = [undefined, "0", "1"].map((old, at) => client.compareAndSwap("k", old, `${at}`));
    await clock.advance(1);
    expect(await acrossBlock(swaps)).toEqual([true, true, true]);
  });

  it.each(["linearizable", "eventual"] as const)("serves a queued %s read", async (consistency) => {
    const { clock, node } = await arrange();
    const read = (tookMs: number) =>
      node.driver.readInTurn(() => clock.stall(tookMs), { consistency });
    while (node.driver.isIdle) follow(read(1));
    // The time slice is used up, so these reads are queued. The first one then blocks.
    const last = Promise.all([read(blockMs), ...Array.from({ length: 100 }, () => read(1))]);
    expect(await resolved(clock, last)).toHaveLength(101);
  });

  it("serves a read that waits for the removal of an expired key", async () => {
    const { clock, client, storage, acrossBlock } = await withExpiredKey();
    storage.automatic = false;
    const read = client.get("login");
    await clock.advance(1);
    expect(await acrossBlock([read])).toEqual([undefined]);
  });

  it("removes an expired key before a write that depends on it", async () => {
    const { client, acrossBlock } = await withExpiredKey();
    expect(await acrossBlock([client.compareAndSwap("login", undefined, "new")])).toEqual([true]);
  });

  it("serves a read that waits for the release of a lock", async () => {
    const { clock, client, node, storage, acrossBlock } = await arrange();
    const key = "_coordination/lock/a/queue/1/1";
    for (const command of [grant(1, 600_000), putBound(key, 1)])
      await resolved(clock, node.write(command));
    storage.automatic = false;
    follow(dequeue(client, key, {}, () => undefined));
    const read = client.get(key);
    await clock.advance(1);
    expect(await acrossBlock([read])).toEqual([undefined]);
  });

  it("times out five seconds after the block", async () => {
    const { clock, client, storage } = await arrange();
    storage.automatic = false;
    const put = follow(client.put("k", "1"));
    clock.stall(blockMs);
    await clock.advance(4_900);
    expect(outcomeOf(put())).toBe("pending");
    await clock.advance(400);
    expect(outcomeOf(put())).toBe("OUTCOME_UNKNOWN unknown");
  });

  it("times out if the process keeps blocking", async () => {
    const { clock, client, storage } = await arrange();
    storage.automatic = false;
    const put = follow(client.put("k", "1"));
    let blocks = 0;
    for (; outcomeOf(put()) === "pending" && blocks < 100; blocks++) {
      clock.stall(blockMs);
      await clock.advance(300);
    }
    expect([outcomeOf(put()), blocks]).toEqual(["OUTCOME_UNKNOWN unknown", RESTARTS_MAX + 1]);
  });
});

describe("a write that was queued before a block", () => {
  it.each([1, 10_000])("is refused if its own timeout has ended (%i bytes)", async (bytes) => {
    const { clock, client } = await arrange();
    const put = follow(client.put("k", "x".repeat(bytes), { timeoutMs: 5_000 }));
    clock.stall(blockMs);
    await clock.advance(300);
    expect(outcomeOf(put())).toBe("CLUSTER_UNAVAILABLE rejected");
  });

  it("is refused by a leader with peers", async () => {
    const { clock, leader } = await startCluster();
    const put = follow(new EmbeddedClient(leader()!.node).put("k", "1"));
    clock.stall(blockMs);
    await clock.advance(300);
    expect(outcomeOf(put())).toBe("CLUSTER_UNAVAILABLE rejected");
  });
});
