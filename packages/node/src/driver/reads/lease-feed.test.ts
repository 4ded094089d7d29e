import { describe, expect, it } from "vitest";
import { put } from "../testing/commands.js";
import { startCluster } from "../testing/start-kv-node.js";

/** A cluster, and what its leader has told of its lease at last. */
async function startTold() {
  const cluster = await startCluster();
  const leader = cluster.leader();
  if (leader === undefined) throw new Error("no leader");
  const told = { untilMs: Number.NaN };
  leader.lease.subscribe((untilMs) => {
    told.untilMs = untilMs;
  });
  await cluster.clock.advance(100);
  expect(told.untilMs).toBeGreaterThan(cluster.clock.nowMs());
  return { ...cluster, leader, told };
}

/** Who reads elsewhere by the lease must never know less than anybody else (R1, R2). */
describe("LeaseFeed", () => {
  it("tells of no lease from a commit on, until that is applied", async () => {
    const { clock, leader, told } = await startTold();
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

  it("tells of no lease before another is asked to lead, nor when the node has ended", async () => {
    const { clock, network, leader, told, nodes } = await startTold();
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

    const other = await startTold();
    other.leader.storage.fail(new Error("EIO"));
    await other.clock.advance(10);
    expect(other.told.untilMs).toBe(Number.NEGATIVE_INFINITY);
  });
});
