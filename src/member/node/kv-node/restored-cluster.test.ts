import { describe, expect, it } from "vitest";
import { type LogIndex, type NodeId, nodeId } from "../../../base/ids.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { resolved } from "../driver/testing/outcome.ts";
import { SnapshotCluster } from "../driver/testing/snapshot-cluster.ts";
import { endOf, prefixed, takeAll } from "../watch/testing/watched.ts";

const slab = new Slab();
const ids = [1, 2, 3].map(nodeId);
const put = (value: string) => encodePut(slab, stringToKey("k"), stringToKey(value));
/** The revision that each node asked for when it was last elected. */
const asked = new Map<NodeId, number>();
const revisionOf = (id: NodeId) => asked.get(id)!;

/** Starts a node that tries to raise the revision from 0 whenever it becomes the leader. */
function start(cluster: SnapshotCluster, id: NodeId) {
  const openingCommand = () => {
    asked.set(id, 1_800_000_000_000_000 + Math.floor(cluster.clock.nowMs() * 1_000));
    return encodeKvWrite(slab, { kind: "begin", fromRevision: 0, toRevision: revisionOf(id) });
  };
  return cluster.startNode(id, {}, { openingCommand });
}

/** Returns as soon as a node has won the election, before it has committed anything. */
async function elected() {
  const cluster = new SnapshotCluster();
  for (const id of ids) await start(cluster, id);
  const winner = () => ids.find((id) => cluster.node(id).node.status().role === "leader");
  await cluster.clock.advanceUntil(() => winner() !== undefined);
  expect(cluster.node(winner()!).store.lastApplied).toBe(0 as LogIndex);
  return { cluster, id: winner()! };
}

describe("the raise of a restored cluster's revision", () => {
  it("precedes a write that arrives before the leader is ready", async () => {
    const { cluster, id } = await elected();
    const { revision } = await resolved(cluster.clock, cluster.node(id).node.write(put("1")));
    expect(revision).toBe(revisionOf(id) + 1);
  });

  it("is left to the next leader if the first one is lost, and happens once", async () => {
    const { cluster, id } = await elected();
    cluster.network.cut(id);
    cluster.crash(id);
    await cluster.clock.advanceUntil(() => cluster.leads() !== undefined);
    cluster.network.heal(id);
    await start(cluster, id);
    await cluster.agreed();
    const second = cluster.leader().node.status().nodeId;
    expect(cluster.leader().store.revision).toBe(revisionOf(second));
    cluster.crash(second);
    await cluster.clock.advanceUntil(() => cluster.leads() !== undefined);
    const { revision } = await resolved(cluster.clock, cluster.leader().node.write(put("1")));
    expect(revision).toBe(revisionOf(second) + 1);
  });

  it("keeps a watch that is up to date, and ends one that waits for a skipped revision", async () => {
    const { cluster, id } = await elected();
    const { node, store } = cluster.node(id);
    const current = node.watch(prefixed(""));
    const foreign = node.watch(prefixed("", { startRevision: 500 }));
    await cluster.clock.advanceUntil(() => store.revision > 0);
    expect(endOf(foreign)).toMatchObject({ code: "COMPACTED" });
    const later = node.watch(prefixed(""));
    await resolved(cluster.clock, node.write(put("1")));
    for (const watch of [current, later]) {
      expect(takeAll(watch).flat()).toEqual([`${revisionOf(id) + 1} k=1`]);
    }
  });
});
