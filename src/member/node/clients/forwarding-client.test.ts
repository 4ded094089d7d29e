import { describe, expect, it, onTestFinished, vi } from "vitest";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { EncodingClient } from "../../../client/api/kv/encoding-client.ts";
import type { ReadOptions } from "../../../client/index.ts";
import { MemberAddresses } from "../driver/membership/member-addresses.ts";
import { follow } from "../driver/testing/outcome.ts";
import { type Cluster, type RunningKvNode, startCluster } from "../driver/testing/start-kv-node.ts";
import { EmbeddedClient } from "./embedded-client.ts";
import { ForwardingClient } from "./forwarding-client.ts";
import { mayBeForwarded } from "./leader-link.ts";

interface Forwarding {
  readonly client: ForwardingClient;
  readonly connections: () => number;
}

/** Creates a client on node `at` that forwards to `leader` in memory instead of over gRPC. */
function clientOf({ clock }: Cluster, at: RunningKvNode, leader: RunningKvNode): Forwarding {
  let connections = 0;
  const client = new ForwardingClient({
    node: at.node,
    clock,
    timeoutMs: 5_000,
    connectPeers: () => {
      connections += 1;
      return new EmbeddedClient(leader.node);
    },
  });
  return { client, connections: () => connections };
}

async function settled<T>({ clock }: Cluster, promise: Promise<T>): Promise<T> {
  const standing = follow(promise);
  await clock.advanceUntil(() => standing().kind !== "pending");
  return promise;
}

async function start() {
  const cluster = await startCluster();
  const leader = cluster.leader();
  const follower = cluster.nodes.find(({ node }) => node.status().role === "follower");
  if (leader === undefined || follower === undefined)
    throw new Error("the cluster lacks a leader or a follower");
  return { cluster, leader, follower, ...clientOf(cluster, follower, leader) };
}

describe("ForwardingClient", () => {
  it("does not look up addresses for calls that the local node serves", async () => {
    const { cluster, leader } = await start();
    const { client } = clientOf(cluster, leader, leader);
    const shown = vi.spyOn(MemberAddresses.prototype, "shown");
    onTestFinished(() => shown.mockRestore());
    const calls = Promise.all([client.put("key", "value"), client.get("key")]);
    expect(shown).not.toHaveBeenCalled();
    await settled(cluster, calls);
  });

  it("writes on a new leader that has no other member to forward to", async () => {
    const { cluster, leader } = await start();
    const { client, connections } = clientOf(cluster, leader, leader);
    const status = leader.node.status();
    const members = status.configuration.members.filter(({ id }) => id === status.nodeId);
    const configuration = { ...status.configuration, members };
    // The removal of the others is in its log, but neither that nor its first entry is applied.
    vi.spyOn(leader.node, "status").mockReturnValue({ ...status, configuration });
    vi.spyOn(leader.node.driver, "leads", "get").mockReturnValue(false);
    expect(await settled(cluster, client.put("key", "value"))).toEqual({ revision: 1 });
    expect(connections()).toBe(0);
  });

  it("supports every operation on a follower over a single connection", async () => {
    const { cluster, client, connections } = await start();
    const done = <T>(promise: Promise<T>) => settled(cluster, promise);
    expect(await done(client.put("a/1", "one"))).toEqual({ revision: 1 });
    expect(await done(client.compareAndSwap("a/1", "one", "uno"))).toBe(true);
    expect(await done(client.compareAndSwap("a/1", undefined, "no"))).toBe(false);
    for (const consistency of ["linearizable", "lease"] as const) {
      expect(await done(client.getString("a/1", { consistency }))).toBe("uno");
      expect(await done(client.getMulti(["a/2"], { consistency }))).toEqual([undefined]);
      expect(await done(client.scanPrefix("a/", { consistency }))).toMatchObject({ revision: 2 });
    }
    expect(await done(client.delete("a/1"))).toBe(true);
    // The follower does not validate commands that need a timestamp from the leader.
    expect(await done(client.put("a/3", "3", { ttlMs: 60_000 }))).toEqual({ revision: 4 });
    const lease = await done(client.grantLease(60_000, { keepAlive: false }));
    expect(await done(client.put("a/4", "4", { lease }))).toEqual({ revision: 5 });
    expect(connections()).toBe(1);
  });

  it("does not forward calls that the local node can serve", async () => {
    const { cluster, leader, client, connections } = await start();
    const atLeader = clientOf(cluster, leader, leader);
    await settled(cluster, atLeader.client.put("k", "1"));
    expect(await settled(cluster, atLeader.client.getString("k"))).toBe("1");
    expect(await settled(cluster, client.getString("k"))).toBe("1");
    expect(await settled(cluster, client.getString("k", { consistency: "eventual" }))).toBe("1");
    expect([connections(), atLeader.connections()]).toEqual([0, 0]);
  });

  // Test both classes, because `slice` on a Buffer returns a view instead of a copy.
  it.each([
    { name: "Uint8Array", make: (text: string) => new Uint8Array(Buffer.from(text)) },
    { name: "Buffer", make: (text: string) => Buffer.from(text) },
  ])("forwards a $name with the contents it had at the time of the call", async ({ make }) => {
    const { cluster, leader, client } = await start();
    const [key, expected, value, swapped] = ["k", "1", "1", "2"].map(make);
    const written = client.put(key!, value!);
    for (const bytes of [key, value]) bytes!.fill(0);
    await settled(cluster, written);
    const name = make("k");
    const swap = client.compareAndSwap(name, expected, swapped!);
    for (const bytes of [name, expected, swapped]) bytes!.fill(0);
    expect(await settled(cluster, swap)).toBe(true);
    expect(Buffer.from(leader.store.get(make("k")) ?? []).toString()).toBe("2");
  });

  it("does not forward an invalid write or one that may have taken effect locally", async () => {
    const { cluster, leader, follower, client, connections } = await start();
    const bad = await settled(
      cluster,
      client.put("", "1").catch((error: unknown) => error),
    );
    expect(isEngineError(bad, "INVALID_REQUEST") && connections()).toBe(0);
    // A partitioned leader appends the write but never learns its outcome.
    const atOld = clientOf(cluster, leader, follower);
    cluster.network.cut(leader.node.status().nodeId);
    const lost = atOld.client.put("k", "1", { timeoutMs: 300 }).catch((error: unknown) => error);
    expect(isEngineError(await settled(cluster, lost), "OUTCOME_UNKNOWN")).toBe(true);
    expect(atOld.connections()).toBe(0);
  });

  it("forwards a call with its remaining timeout, but not if the timeout has expired", async () => {
    const { cluster, follower } = await start();
    const { clock } = cluster;
    follower.node.query = async () => {
      clock.stall(300);
      throw new EngineError("NOT_LEADER", "not any more");
    };
    const given: (number | undefined)[] = [];
    const remote = new EmbeddedClient(follower.node);
    remote.query = async (_, options?: ReadOptions) => {
      given.push(options?.timeoutMs);
      return { kind: "leases", ids: [] };
    };
    const connectPeers = (): EncodingClient => remote;
    const setup = { node: follower.node, clock, timeoutMs: 5_000, connectPeers };
    const client = new ForwardingClient(setup);
    const ask = (options: ReadOptions) =>
      client.query({ kind: "leaseList" }, { consistency: "linearizable", ...options });
    await ask({ timeoutMs: 1_000 });
    await ask({});
    await expect(ask({ timeoutMs: 300 })).rejects.toMatchObject({ code: "NOT_LEADER" });
    expect(given).toEqual([700, 4_700]);
  });
});

describe("mayBeForwarded", () => {
  it.each([
    { name: "another node is the leader", error: new EngineError("NOT_LEADER", "m"), may: true },
    {
      name: "no leader was elected in time",
      error: new EngineError("CLUSTER_UNAVAILABLE", "m"),
      may: true,
    },
    {
      name: "the leader changed after the write was appended",
      error: new EngineError("LEADER_CHANGED", "m", { outcome: "unknown" }),
      may: false,
    },
    {
      name: "the leader was lost after the write was appended",
      error: new EngineError("CLUSTER_UNAVAILABLE", "m", { outcome: "unknown" }),
      may: false,
    },
    { name: "the outcome is unknown", error: new EngineError("OUTCOME_UNKNOWN", "m"), may: false },
    {
      name: "the command is invalid",
      error: new EngineError("INVALID_REQUEST", "m"),
      may: false,
    },
    { name: "the error is an internal bug", error: new TypeError("m"), may: false },
  ])("returns $may when $name", ({ error, may }) => {
    expect(mayBeForwarded(error)).toBe(may);
  });
});
