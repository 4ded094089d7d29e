import type { ReadOptions } from "@d-engine/client";
import type { EncodingClient } from "@d-engine/client/internal";
import { EngineError, isEngineError } from "@d-engine/core";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { MemberPlaces } from "../driver/membership/member-places.js";
import { follow } from "../driver/testing/outcome.js";
import { type Cluster, type RunningKvNode, startCluster } from "../driver/testing/start-kv-node.js";
import { EmbeddedClient } from "./embedded-client.js";
import { ForwardingClient, mayBeForwarded } from "./forwarding-client.js";

interface Forwarding {
  readonly client: ForwardingClient;
  /** How often the client reached out to the others. */
  readonly connections: () => number;
}

/** A client of `at` that reaches `leader` where the production client reaches it over gRPC. */
function clientOf({ clock }: Cluster, at: RunningKvNode, leader: RunningKvNode): Forwarding {
  let connections = 0;
  const client = new ForwardingClient({
    node: at.node,
    local: new EmbeddedClient(at.node),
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
  if (leader === undefined || follower === undefined) throw new Error("no leader, or no follower");
  return { cluster, leader, follower, ...clientOf(cluster, follower, leader) };
}

describe("ForwardingClient", () => {
  it("looks up no addresses for calls that its own node serves", async () => {
    const { cluster, leader } = await start();
    const { client } = clientOf(cluster, leader, leader);
    const shown = vi.spyOn(MemberPlaces.prototype, "shown");
    onTestFinished(() => shown.mockRestore());
    const calls = Promise.all([client.put("key", "value"), client.get("key")]);
    expect(shown).not.toHaveBeenCalled();
    await settled(cluster, calls);
  });

  it("does every operation on a follower, over one connection", async () => {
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
    // What the leader alone can stamp is not judged here.
    expect(await done(client.put("a/3", "3", { ttlMs: 60_000 }))).toEqual({ revision: 4 });
    const lease = await done(client.grantLease(60_000, { keepAlive: false }));
    expect(await done(client.put("a/4", "4", { lease }))).toEqual({ revision: 5 });
    expect(connections()).toBe(1);
  });

  it("asks nobody else for what this node can serve itself", async () => {
    const { cluster, leader, client, connections } = await start();
    const atLeader = clientOf(cluster, leader, leader);
    await settled(cluster, atLeader.client.put("k", "1"));
    expect(await settled(cluster, atLeader.client.getString("k"))).toBe("1");
    expect(await settled(cluster, client.getString("k"))).toBe("1");
    expect(await settled(cluster, client.getString("k", { consistency: "eventual" }))).toBe("1");
    expect([connections(), atLeader.connections()]).toEqual([0, 0]);
  });

  // Whatever the class of the array: `slice` of a Buffer is a view of it.
  it.each([
    { name: "Uint8Array", make: (text: string) => new Uint8Array(Buffer.from(text)) },
    { name: "Buffer", make: (text: string) => Buffer.from(text) },
  ])("sends on what a $name held when the call was made", async ({ make }) => {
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

  it("does not send on what breaks a rule, nor what may have had an effect here (C2)", async () => {
    const { cluster, leader, follower, client, connections } = await start();
    const bad = await settled(
      cluster,
      client.put("", "1").catch((error: unknown) => error),
    );
    expect(isEngineError(bad, "INVALID_REQUEST") && connections()).toBe(0);
    // A leader that is cut off takes the write into its log and never hears of it again.
    const atOld = clientOf(cluster, leader, follower);
    cluster.network.cut(leader.node.status().nodeId);
    const lost = atOld.client.put("k", "1", { timeoutMs: 300 }).catch((error: unknown) => error);
    expect(isEngineError(await settled(cluster, lost), "OUTCOME_UNKNOWN")).toBe(true);
    expect(atOld.connections()).toBe(0);
  });

  it("gives the leader what is left of the caller's time, and asks nobody when none is", async () => {
    const { cluster, follower } = await start();
    const { clock } = cluster;
    const local = new EmbeddedClient(follower.node);
    local.query = async () => {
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
    const setup = { node: follower.node, local, clock, timeoutMs: 5_000, connectPeers };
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
    { name: "another node leads", error: new EngineError("NOT_LEADER", "m"), may: true },
    { name: "nobody led in time", error: new EngineError("CLUSTER_UNAVAILABLE", "m"), may: true },
    {
      name: "the leader changed under a write that is in the log",
      error: new EngineError("LEADER_CHANGED", "m", { outcome: "unknown" }),
      may: false,
    },
    {
      name: "no leader was there any more for a write that is in the log",
      error: new EngineError("CLUSTER_UNAVAILABLE", "m", { outcome: "unknown" }),
      may: false,
    },
    { name: "nobody knows", error: new EngineError("OUTCOME_UNKNOWN", "m"), may: false },
    {
      name: "the command breaks a rule",
      error: new EngineError("INVALID_REQUEST", "m"),
      may: false,
    },
    { name: "a bug of ours", error: new TypeError("m"), may: false },
  ])("is $may when $name (C2)", ({ error, may }) => {
    expect(mayBeForwarded(error)).toBe(may);
  });
});
