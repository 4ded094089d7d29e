import { beforeEach, describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { resolved } from "../../member/node/driver/testing/outcome.ts";
import { type Cluster, startCluster } from "../../member/node/driver/testing/start-kv-node.ts";
import { LEASE_KEYS_MOST } from "../../store/kv/leases/bounds.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { Lease } from "../../wire/proto/etcd.ts";

const { leaseGrant, leaseKeepAlive, leaseTimeToLive } = Lease.method;

describe("leases during an election", () => {
  let nodes: Cluster;
  let beds: readonly Bed[];
  const leader = (): Bed => beds.find(({ running }) => running === nodes.leader())!;

  function cutOffLeader(): Promise<unknown> {
    const old = leader();
    old.isUnreachable = true;
    nodes.network.cut(old.running.node.identity.nodeId);
    return nodes.clock.advanceUntil(() => ![undefined, old.running].includes(nodes.leader()));
  }

  function grant(id: number, ttlMs: number, options: { keysMax?: number } = {}): Promise<unknown> {
    const command = { kind: "leaseGrant", id, ttlMs, session: false, ...options } as const;
    return leader().running.node.write(encodeKvWrite(new Slab(), command));
  }

  async function secondsLeft(ID: bigint): Promise<number> {
    const result = await leader().ask(leaseTimeToLive, { ID });
    if (!("answer" in result)) throw new Error(result.text);
    return Number(result.answer.TTL);
  }

  beforeEach(async () => {
    nodes = await startCluster();
    beds = Bed.ofCluster(nodes.nodes);
  });

  it("get their full time again once, unless our own API granted them", async () => {
    await leader().ask(leaseGrant, { ID: -1n, TTL: 20n });
    await resolved(nodes.clock, grant(2, 20_000));
    await nodes.clock.advance(10_000);
    await cutOffLeader();
    await nodes.clock.advance(100);
    expect(await secondsLeft(-1n)).toBe(19);
    expect(await secondsLeft(2n)).toBeLessThan(10);
    await nodes.clock.advance(20_500);
    expect(await secondsLeft(-1n)).toBe(-1);
  });

  it("survive if they fall due without a leader, even if there are many", async () => {
    const ids = Array.from({ length: 1_100 }, (_, at) => at + 1);
    const ofEtcd = ids.map((id) => grant(id, 2_000, { keysMax: LEASE_KEYS_MOST }));
    await resolved(nodes.clock, Promise.all([...ofEtcd, grant(5_000, 2_000)]));
    await nodes.clock.advance(1_900);
    await cutOffLeader();
    await nodes.clock.advance(500);
    expect(leader().running.store.leaseCount).toBe(ids.length);
  });

  it("are renewed over a stream that stays open", async () => {
    await leader().ask(leaseGrant, { ID: 1n, TTL: 5n });
    const follower = beds.filter((bed) => bed !== leader()).at(-1)!;
    const renewed: unknown[] = [];
    const stream = follower.open(leaseKeepAlive, ({ TTL, header }) =>
      renewed.push([TTL, Number(header?.memberId)]),
    );
    const election = cutOffLeader();
    stream.send({ ID: 1n });
    await election;
    stream.send({ ID: 2n });
    await nodes.clock.advance(500);
    const { nodeId } = follower.running.node.identity;
    expect(renewed).toEqual([
      [5n, nodeId],
      [0n, nodeId],
    ]);
  });
});
