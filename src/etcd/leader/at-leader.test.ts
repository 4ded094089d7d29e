import { beforeEach, describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import { type Cluster, startCluster } from "../../member/node/driver/testing/start-kv-node.ts";
import { KV, Lease, Maintenance } from "../../wire/proto/etcd.ts";

const key = Buffer.from("a");

describe("a follower", () => {
  let cluster: Cluster;
  let follower: Bed;
  let leader: Bed;

  beforeEach(async () => {
    cluster = await startCluster();
    const beds = Bed.ofCluster(cluster.nodes);
    leader = beds.find(({ running }) => running === cluster.leader())!;
    follower = beds.find((bed) => bed !== leader)!;
  });

  it("forwards a write to the leader and then reflects it in local reads", async () => {
    const { nodeId } = follower.running.node.identity;
    const written = await follower.ask(KV.method.put, { key });
    if (!("answer" in written)) throw new Error(written.text);
    expect(written.answer.header).toMatchObject({ revision: 2n, memberId: BigInt(nodeId) });
    const read = await follower.ask(KV.method.range, { key, serializable: true });
    expect(plain(read)).toMatchObject({ answer: { kvs: [{ key: "a" }] } });
  });

  it("reports revision 1 even if it receives the cluster's very first request", async () => {
    const read = plain(await follower.ask(KV.method.range, { key, serializable: true }));
    expect(read).toMatchObject({ answer: { header: { revision: "1" } } });
    expect(leader.running.store.revision).toBe(1);
  });

  it("applies a compaction locally before it responds", async () => {
    for (let i = 0; i < 3; i++) await follower.ask(KV.method.put, { key });
    await follower.ask(KV.method.compact, { revision: 3n });
    expect(follower.running.store.oldestRevision).toBe(3);
  });

  it("relays the leader's errors unchanged", async () => {
    const refused = await follower.ask(KV.method.put, { key, lease: 9n });
    expect(refused).toEqual({ status: "NOT_FOUND", text: "etcdserver: requested lease not found" });
    const revoked = await follower.ask(Lease.method.leaseRevoke, { ID: 9n });
    expect(revoked).toEqual(refused);
  });

  it("waits for a new leader and applies the write once", async () => {
    await follower.ask(KV.method.put, { key });
    void leader.running.node.driver.close();
    const written = plain(await follower.ask(KV.method.put, { key }));
    expect(written).toMatchObject({ answer: { header: { revision: "3" } } });
    expect(cluster.leader()).not.toBe(leader.running);
  });

  it("makes a new keep-alive stream wait for a leader until the stream times out", async () => {
    await follower.ask(KV.method.put, { key });
    for (const { node } of cluster.nodes) {
      if (node !== follower.running.node) void node.driver.close();
    }
    await cluster.clock.advance(5_000);
    const sinceMs = cluster.clock.nowMs();
    expect(await follower.post("/v3/lease/keepalive", '{"ID":7}')).toContain("no leader");
    const { requestTimeoutMs } = follower.running.node.driver.options;
    expect(cluster.clock.nowMs() - sinceMs).toBeGreaterThanOrEqual(requestTimeoutMs);
  });

  it("fails immediately once the node has stopped", async () => {
    await follower.ask(KV.method.put, { key });
    const stoppedMs = cluster.clock.nowMs();
    void follower.running.node.driver.close();
    const refused = await follower.ask(KV.method.put, { key });
    expect(refused).toEqual({ status: "UNAVAILABLE", text: "etcdserver: server stopped" });
    expect(cluster.clock.nowMs() - stoppedMs).toBeLessThan(100);
  });

  it('reports "no leader" when the call times out', async () => {
    await follower.ask(KV.method.put, { key });
    for (const { node } of cluster.nodes) {
      if (node !== follower.running.node) void node.driver.close();
    }
    await cluster.clock.advance(5_000);
    const refused = await follower.ask(KV.method.put, { key });
    expect(refused).toEqual({ status: "UNAVAILABLE", text: "etcdserver: no leader" });
    const status = plain(await follower.ask(Maintenance.method.status, {}));
    expect(status).toMatchObject({ answer: { errors: ["etcdserver: no leader"] } });
  });
});
