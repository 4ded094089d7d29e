import { describe, expect, it } from "vitest";
import { put } from "../testing/commands.ts";
import { startCluster } from "../testing/start-kv-node.ts";

/** Starts a cluster and tracks the lease expiry that its leader last published. */
async function startWithFeed() {
  const cluster = await startCluster();
  const leader = cluster.leader();
  if (leader === undefined) throw new Error("no leader");
  const published = { untilMs: Number.NaN };
  leader.lease.subscribe((untilMs) => {
    published.untilMs = untilMs;
  });
  await cluster.clock.advance(100);
  expect(published.untilMs).toBeGreaterThan(cluster.clock.nowMs());
  return { ...cluster, leader, told: published };
}

/** A thread that serves lease reads must never return older data than another client has seen. */
describe("LeaseFeed", () => {
  it("suspends the lease between committing an entry and applying it", async () => {
    const { clock, leader, told } = await startWithFeed();
    const { store } = leader;
    const seen: number[] = [];
    const apply = store.apply.bind(store);
    store.apply = (index, command) => {
      seen.push(told.untilMs);
      return apply(index, command);
    };
    const writes = ["1", "2", "3"].map((value) => leader.node.write(put("k", value)));
    await clock.advance(20);
    await Promise.all(writes);
    expect(seen).toEqual(writes.map(() => Number.NEGATIVE_INFINITY));
    expect(told.untilMs).toBeGreaterThan(clock.nowMs());
  });

  it("revokes the lease before a leadership transfer and when the node stops", async () => {
    const { clock, network, leader, told, nodes } = await startWithFeed();
    const target = nodes.find((node) => node !== leader);
    const { disturb } = network;
    const seen: number[] = [];
    network.disturb = (message, to) => {
      if (message.kind === "timeoutNow") seen.push(told.untilMs);
      return disturb(message, to);
    };
    const moved = leader.node.driver.transferLeadership(
      target?.node.status().nodeId ?? leader.node.status().nodeId,
    );
    await clock.advance(100);
    await moved;
    expect(seen).toEqual([Number.NEGATIVE_INFINITY]);

    const other = await startWithFeed();
    other.leader.storage.fail(new Error("EIO"));
    await other.clock.advance(10);
    expect(other.told.untilMs).toBe(Number.NEGATIVE_INFINITY);
  });
});
