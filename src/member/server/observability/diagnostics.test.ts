import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { afterEach, describe, expect, it } from "vitest";
import { put } from "../../node/driver/testing/commands.ts";
import { follow } from "../../node/driver/testing/outcome.ts";
import { followerOf, SnapshotCluster } from "../../node/driver/testing/snapshot-cluster.ts";
import { startLeader } from "../../node/driver/testing/start-kv-node.ts";
import { DIAGNOSTICS_CHANNELS, Diagnostics } from "./diagnostics.ts";

const source = { nodeId: 1, clusterId: "c".repeat(32) } as never;
const heard: [unknown, string | symbol][] = [];
const listener = (message: unknown, name: string | symbol): void =>
  void heard.push([message, name]);

afterEach(() => {
  for (const name of DIAGNOSTICS_CHANNELS) unsubscribe(name, listener);
  heard.length = 0;
});

describe("Diagnostics", () => {
  it("publishes slow writes, a full disk and the node's fatal error", async () => {
    const observer = new Diagnostics(source);
    const { clock, storage, node } = await startLeader({ observer });
    observer.follow(node.driver);
    for (const name of DIAGNOSTICS_CHANNELS) subscribe(name, listener);
    storage.automatic = false;
    for (const tookMs of [99, 100]) {
      const write = follow(node.write(put("k", "v")));
      await clock.advance(tookMs);
      storage.sync();
      await clock.advanceUntil(() => write().kind !== "pending");
    }
    storage.room(false);
    storage.room(true);
    const error = new Error("EIO");
    storage.fail(error);
    await clock.advance(10);
    expect(heard).toEqual([
      [{ ...(source as object), tookMs: 100 }, "d-engine:slow-write"],
      [{ ...(source as object), available: false }, "d-engine:disk-room"],
      [{ ...(source as object), available: true }, "d-engine:disk-room"],
      [{ ...(source as object), leader: undefined }, "d-engine:leader-change"],
      [{ ...(source as object), error }, "d-engine:node-failed"],
    ]);
  });

  it("publishes an installed snapshot", async () => {
    const cluster = await SnapshotCluster.start();
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    cluster.crash(lagging);
    subscribe("d-engine:snapshot-installed", listener);
    await cluster.startNode(lagging, {}, { observer: new Diagnostics(source) });
    cluster.network.heal(lagging);
    expect(await cluster.agreed()).toBe(true);
    const { lastIncluded, bytes } = cluster.storage(lagging).snapshots.newest ?? {};
    expect(heard).toEqual([
      [{ ...(source as object), lastIncluded, bytes }, "d-engine:snapshot-installed"],
    ]);
  });
});
