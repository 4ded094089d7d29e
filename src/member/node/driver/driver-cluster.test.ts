import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../base/ids.ts";
import { put, text, utf8 } from "./testing/commands.ts";
import { follow, outcomeOf } from "./testing/outcome.ts";
import { type Cluster, startCluster } from "./testing/start-kv-node.ts";

const key = utf8("k");

/** Partitions the leader and waits for the others to elect a new one. */
async function deposeLeader(cluster: Cluster) {
  const old = cluster.leader();
  if (old === undefined) throw new Error("no leader to depose");
  const { nodeId } = old.node.status();
  cluster.network.cut(nodeId);
  const elected = () =>
    cluster.nodes.find(({ node }) => node !== old.node && node.status().leaderReady);
  await cluster.clock.advanceUntil(() => elected() !== undefined);
  return { old, nodeId, fresh: elected() ?? old };
}

describe("Driver in a three-node cluster", () => {
  it("replicates a write to a majority before acknowledging it, and to all nodes eventually", async () => {
    const { clock, nodes, leader } = await startCluster();
    const write = follow(leader()?.node.write(put("k", "1")) ?? Promise.reject(new Error()));
    await clock.advanceUntil(() => write().kind !== "pending");
    expect(outcomeOf(write())).toBe("resolved");
    const holders = nodes.filter(({ storage }) => storage.durable.length === 2);
    expect(holders.length).toBeGreaterThanOrEqual(2);
    await clock.advance(500);
    expect(nodes.map(({ store }) => text(store.get(key)))).toEqual(["1", "1", "1"]);
    const [hash] = nodes.map(({ store }) => store.stateHash());
    expect(nodes.map(({ store }) => store.stateHash())).toEqual([hash, hash, hash]);
  });

  it("does not acknowledge a write until followers have synced it", async () => {
    const { clock, nodes, leader } = await startCluster();
    for (const { storage, node } of nodes) storage.automatic = node.status().role === "leader";
    const write = follow(leader()?.node.write(put("k", "1")) ?? Promise.reject(new Error()));
    await clock.advance(300);
    expect(outcomeOf(write())).toBe("pending");
    for (const { storage } of nodes) storage.sync();
    await clock.advance(10);
    expect(outcomeOf(write())).toBe("resolved");
  });

  it("sends no response that depends on a failed disk, even if the disk recovers", async () => {
    const { clock, network, nodes, leader } = await startCluster();
    const lead = leader();
    const [voter, other] = nodes.filter((each) => each !== lead);
    if (lead === undefined || voter === undefined || other === undefined)
      throw new Error("no leader");
    network.cut(other.node.status().nodeId);
    voter.storage.automatic = false;
    const write = follow(lead.node.write(put("k", "1")));
    await clock.advance(5);
    expect(voter.storage.unsynced).toBe(1);
    voter.storage.fail(new Error("EIO"));
    voter.storage.sync();
    await clock.advance(300);
    expect(outcomeOf(write())).toBe("pending");
    expect(voter.node.driver.state).toBe("failed");
  });

  it("rejects writes and lease reads on a follower with a leader hint", async () => {
    const { clock, nodes, leader } = await startCluster();
    const follower = nodes.find(({ node }) => node.status().role === "follower");
    if (follower === undefined) throw new Error("no follower");
    const { nodeId: leaderId } = leader()?.node.status() ?? {};
    const address = ["", "a:1", "b:2", "c:3"][leaderId ?? 0];
    const write = follower.node.write(put("k", "1"));
    const lease = follower.node.read([key], { consistency: "lease" });
    const refused = { code: "NOT_LEADER", outcome: "rejected", leader: { leaderId, address } };
    const both = Promise.allSettled([write, lease]);
    await clock.advance(1);
    expect(await both).toMatchObject([{ reason: refused }, { reason: refused }]);
  });

  it("serves linearizable reads on a follower using the leader's read index", async () => {
    const { clock, nodes, leader } = await startCluster();
    const write = follow(leader()?.node.write(put("k", "1")) ?? Promise.reject(new Error()));
    await clock.advanceUntil(() => write().kind !== "pending");
    const follower = nodes.find(({ node }) => node.status().role === "follower");
    const read = follow(follower?.node.read([key]) ?? Promise.reject(new Error()));
    await clock.advanceUntil(() => read().kind !== "pending");
    const standing = read();
    expect(standing.kind === "resolved" && standing.value.map(text)).toEqual(["1"]);
  });

  it("fails a deposed leader's writes once their log entries are overwritten", async () => {
    const cluster = await startCluster({ requestTimeoutMs: 60_000 });
    const { clock } = cluster;
    const lead = cluster.leader();
    if (lead === undefined) throw new Error("no leader");
    cluster.network.cut(lead.node.status().nodeId);
    const lost = ["a", "b"].map((name) => follow(lead.node.write(put(name, "lost"))));
    await clock.advance(2);
    const { fresh, nodeId } = await deposeLeader(cluster);
    const kept = follow(fresh.node.write(put("a", "kept")));
    await clock.advance(50);
    expect(outcomeOf(kept())).toBe("resolved");
    expect(lost.map((write) => outcomeOf(write()))).toEqual(["pending", "pending"]);
    cluster.network.heal(nodeId);
    await clock.advance(3_000);
    expect(lost.map((write) => outcomeOf(write()))).toEqual([
      "PROPOSE_FAILED rejected",
      "PROPOSE_FAILED rejected",
    ]);
    expect(text(lead.store.get(utf8("a")))).toBe("kept");
    expect(lead.store.get(utf8("b"))).toBeUndefined();
  });

  it.each([
    { missed: "entries", entriesMin: 1 },
    { missed: "entries and heartbeats", entriesMin: 0 },
  ])("gives up a deposed leader's writes if it misses the $missed", async ({ entriesMin }) => {
    const cluster = await startCluster({ requestTimeoutMs: 60_000 });
    const { clock, network } = cluster;
    const lead = cluster.leader();
    if (lead === undefined) throw new Error("no leader");
    network.cut(lead.node.status().nodeId);
    const write = follow(lead.node.write(put("a", "lost")));
    await clock.advance(2);
    const { nodeId, fresh } = await deposeLeader(cluster);
    // As long as it knows no later term, it waits.
    await clock.advance(5_000);
    network.disturb = (message, to) => {
      const isHeld = to === nodeId && "entries" in message && message.entries.length >= entriesMin;
      return isHeld ? [] : [{ message, delayMs: 1 }];
    };
    network.heal(nodeId);
    await clock.advanceUntil(() => lead.node.status().term === fresh.node.status().term);
    await clock.advance(1_900);
    expect(outcomeOf(write())).toBe("pending");
    await clock.advance(500);
    expect(outcomeOf(write())).toBe("OUTCOME_UNKNOWN unknown");
    expect(lead.node.driver.metrics()).toMatchObject({ pendingProposals: 0, proposalsUnknown: 1 });
  });

  it("closes a follower that is behind after a second, although a read is waiting", async () => {
    const { clock, network, nodes, leader } = await startCluster({ closeTimeoutMs: 5_000 });
    const lead = leader()!;
    const { node } = nodes.find((one) => one !== lead)!;
    network.disturb = (message, to) => {
      const isHeld =
        to === node.status().nodeId && "entries" in message && message.entries.length > 0;
      return isHeld ? [] : [{ message, delayMs: 1 }];
    };
    follow(lead.node.write(put("k", "1")));
    await clock.advance(50);
    const read = follow(node.read([key], { consistency: "linearizable", timeoutMs: 60_000 }));
    await clock.advance(50);
    const closing = follow(node.driver.close());
    await clock.advance(900);
    expect([outcomeOf(read()), outcomeOf(closing())]).toEqual(["pending", "pending"]);
    await clock.advance(200);
    expect([outcomeOf(read()), outcomeOf(closing())]).toEqual(["CLOSED rejected", "resolved"]);
  });

  it("times out every pending write whose log entry is never overwritten", async () => {
    const cluster = await startCluster({ requestTimeoutMs: 400 });
    const lead = cluster.leader();
    if (lead === undefined) throw new Error("no leader");
    for (const { node } of cluster.nodes) cluster.network.cut(node.status().nodeId);
    const writes = Array.from({ length: 2_000 }, (_, at) =>
      follow(lead.node.write(put(`k${at}`, "v"))),
    );
    await cluster.clock.advance(500);
    expect(new Set(writes.map((write) => outcomeOf(write())))).toEqual(
      new Set(["OUTCOME_UNKNOWN unknown"]),
    );
    expect(lead.node.driver.metrics()).toMatchObject({ pendingProposals: 0 });
  });

  it("serves no lease or linearizable reads on a partitioned leader", async () => {
    const cluster = await startCluster();
    const { old, fresh } = await deposeLeader(cluster);
    const write = follow(fresh.node.write(put("k", "new")));
    await cluster.clock.advance(20);
    expect(outcomeOf(write())).toBe("resolved");
    const stale = (["lease", "linearizable"] as const).map((consistency) =>
      follow(old.node.read([key], { consistency, timeoutMs: 500 })),
    );
    await cluster.clock.advance(600);
    expect(stale.map((read) => read().kind)).toEqual(["rejected", "rejected"]);
  });

  it("notifies listeners once for each leader change", async () => {
    const cluster = await startCluster();
    const seen: (NodeId | undefined)[][] = cluster.nodes.map(() => []);
    for (const [at, { node }] of cluster.nodes.entries()) {
      node.driver.leader.subscribe((leader) => seen[at]?.push(leader?.leaderId));
    }
    const { old, fresh, nodeId } = await deposeLeader(cluster);
    cluster.network.heal(nodeId);
    await cluster.clock.advance(3_000);
    const leads = fresh.node.status().nodeId;
    expect(seen[cluster.nodes.indexOf(old)]).toEqual([undefined, leads]);
    expect(cluster.nodes.map(({ node }) => node.driver.leader.current?.leaderId)).toEqual([
      leads,
      leads,
      leads,
    ]);
  });
});
