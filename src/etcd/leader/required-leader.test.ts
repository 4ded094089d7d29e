import { beforeEach, describe, expect, it, vi } from "vitest";
import { Bed, type Method } from "../../../test/etcd/bed.ts";
import { type Cluster, startCluster } from "../../member/node/driver/testing/start-kv-node.ts";
import { Election, KV, Lease, Watch } from "../../wire/proto/etcd.ts";
import type { DescMessage } from "../../wire/proto/index.ts";

const headers = { get: (name: string) => (name === "hasleader" ? ["true"] : []) };
const noLeader = expect.objectContaining({ message: "etcdserver: no leader" });

describe("calls that require a leader", () => {
  let nodes: Cluster;
  let bed: Bed;
  const isolate = () => nodes.network.cut(bed.running.node.identity.nodeId);

  beforeEach(async () => {
    nodes = await startCluster();
    bed = Bed.ofCluster(nodes.nodes).find(({ running }) => running === nodes.leader())!;
    await bed.ask(KV.method.put, { key: Uint8Array.of(1) });
  });

  it.each<Method<DescMessage, DescMessage>>([
    Watch.method.watch,
    Lease.method.leaseKeepAlive,
    Election.method.observe,
  ])("$name ends when the leader is lost, and cannot be opened again", async (method) => {
    const [open, plain, late] = [vi.fn(), vi.fn(), vi.fn()];
    bed.open(method, () => undefined, { headers, failed: open });
    bed.open(method, () => undefined, { failed: plain });
    await nodes.clock.advance(10_000);
    expect(open).not.toHaveBeenCalled();
    isolate();
    await nodes.clock.advanceUntil(() => !bed.running.node.driver.leads);
    bed.open(method, () => undefined, { headers, failed: late });
    expect(late).toHaveBeenCalledWith(noLeader);
    expect(open).not.toHaveBeenCalled();
    await nodes.clock.advance(10_000);
    expect(open).toHaveBeenCalledWith(noLeader);
    expect(plain).not.toHaveBeenCalled();
  });

  it("refuses even a serializable read without a leader", async () => {
    isolate();
    await nodes.clock.advanceUntil(() => !bed.running.node.driver.leads);
    const read = { key: Uint8Array.of(1), serializable: true };
    const refused = await bed.begin(KV.method.range, read, { headers });
    expect(refused).toEqual({ status: "UNAVAILABLE", text: "etcdserver: no leader" });
    expect(await bed.ask(KV.method.range, read)).toHaveProperty("answer");
  });
});
