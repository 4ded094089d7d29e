import { beforeEach, describe, expect, it, vi } from "vitest";
import { Bed, type Stream } from "../../../test/etcd/bed.ts";
import { type Cluster, startCluster } from "../../member/node/driver/testing/start-kv-node.ts";
import { KV, Watch, type WatchCreateRequest, type WatchResponse } from "../../wire/proto/etcd.ts";

const key = Buffer.from("a");

/** The member was offline while the log was purged, so it catches up from a snapshot. */
describe("an etcd watch during a snapshot install", () => {
  let cluster: Cluster;
  let leader: Bed;
  let follower: Bed;
  let told: WatchResponse[];
  let stream: Stream<(typeof Watch.method.watch)["input"]>;
  const puts = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await leader.ask(KV.method.put, { key });
  };
  const watch = (value: Partial<WatchCreateRequest>) => {
    const createRequest = { key, ...value } as WatchCreateRequest;
    stream.send({ requestUnion: { case: "createRequest", value: createRequest } });
  };
  const revisions = () => {
    return told.flatMap(({ events }) => events.map(({ kv }) => Number(kv?.modRevision)));
  };
  const from = (first: number, last: number) => {
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  };

  beforeEach(async () => {
    cluster = await startCluster({ snapshotEntries: 20, logTailBytes: 0 });
    const beds = Bed.ofCluster(cluster.nodes);
    leader = beds.find(({ running }) => running === cluster.leader())!;
    follower = beds.find((bed) => bed !== leader)!;
    told = [];
    stream = follower.open(Watch.method.watch, (answer) => told.push(answer));
    await puts(3);
    const { store } = follower.running;
    await cluster.clock.advanceUntil(() => store.revision === 4);
  });

  /** Partitions the member while `meanwhile` runs, and resolves once it has caught up. */
  async function away(meanwhile: () => Promise<void>): Promise<void> {
    const { node, store } = follower.running;
    const installed = vi.spyOn(store, "restore");
    cluster.network.cut(node.identity.nodeId);
    await meanwhile();
    cluster.network.heal(node.identity.nodeId);
    const { clock } = cluster;
    await clock.advanceUntil(() => store.revision === leader.running.store.revision);
    await clock.advance(500);
    expect(installed).toHaveBeenCalled();
  }

  it("continues without a gap, even if it starts at a future revision", async () => {
    watch({ startRevision: 2n });
    watch({ startRevision: 60n, watchId: 7n });
    await cluster.clock.advance(50);
    await away(() => puts(100));
    await puts(2);
    await cluster.clock.advance(50);
    const late = told.filter(({ watchId }) => watchId === 7n);
    expect(late.flatMap(({ events }) => events).length).toBe(106 - 59);
    told = told.filter(({ watchId }) => watchId === 0n);
    expect(revisions()).toEqual(from(2, 106));
    expect(told.some(({ canceled }) => canceled)).toBe(false);
  });

  it("is canceled if it would miss events, reports the oldest revision, and sends nothing more", async () => {
    watch({});
    await cluster.clock.advance(50);
    await away(async () => {
      await puts(100);
      await leader.ask(KV.method.compact, { revision: 60n });
      await puts(30);
    });
    expect(told.at(-1)).toMatchObject({ canceled: true, compactRevision: 60n, watchId: 0n });
    expect(revisions()).toEqual([]);
    watch({ startRevision: 60n });
    await cluster.clock.advance(50);
    expect(revisions()).toEqual(from(60, 134));
  });
});
