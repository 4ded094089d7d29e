import { describe, expect, it } from "vitest";
import type { NodeId } from "../../base/ids.ts";
import { silentLogger } from "../../base/ports/logger.ts";
import { joinCluster } from "../../member/node/joining/join-cluster.ts";
import { channelsOf, connecting } from "../cluster/member-program.ts";
import { instanceIdOf } from "../cluster/node-outside.ts";
import { Script } from "../testing/script.ts";
import { runStrangerClient } from "../workload/stranger-client.ts";
import { WorldClock } from "../world/world-clock.ts";

describe("a member whose data directory was rolled back", () => {
  it.each([0, 3])(
    "loses no write by voting, even after %i restarts that no peer observed",
    async (unseen) => {
      const script = await Script.startCalm();
      const leader = await script.leader();
      const [member, behind] = script.others(leader) as [typeof leader, typeof leader];
      member.crash("process");
      const copy = member.disk.copy();
      member.start();
      const follows = () => member.kv?.status().leaderId === leader.id;
      await script.until("the member to return", follows);
      const stopDropping = script.gate.drop(
        ({ to, message }) => to === behind.id && message.kind === "appendEntries",
      );
      const write = script.put(leader, "x", "kept");
      await script.until("the write", () => write.status === "ok");
      leader.crash("process");
      member.setBack(copy);
      script.separate([member], [behind]);
      for (let start = 0; start < unseen; start++) {
        member.start();
        await script.until("the member to start", () => member.kv !== undefined);
        member.crash("process");
      }
      await script.advance(script.electionTimeoutMs);
      script.cluster.network.heal();
      member.start();
      stopDropping();
      // These two form a majority, and neither has the write.
      await script.advance(10 * script.electionTimeoutMs);
      expect(behind.kv?.status().role).not.toBe("leader");
      leader.start();
      const next = await script.leader();
      const read = script.get(next, "x", "linearizable");
      await script.until("the read", () => read.status !== "pending");
      expect(read).toEqual({ status: "ok", value: "kept" });
      await script.end();
    },
  );

  it("is accepted if no peer has seen it since the restored copy was made", async () => {
    const script = await Script.startCalm({ replaceAfterMs: 2_000 });
    const leader = await script.leader();
    const write = script.put(leader, "x", "kept");
    await script.until("the write", () => write.status === "ok");
    const [member] = script.others(leader) as [typeof leader];
    member.crash("process");
    member.setBack(member.disk.copy());
    member.start();
    await script.end();
    expect(member.joinedAt).toBe(0);
  });

  it("is detected by the leader, even if it has not restarted since the restored copy was made", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    const [member] = script.others(leader) as [typeof leader];
    const copy = member.disk.copy();
    await script.fill(leader, 20);
    await script.until("the member to catch up", () => {
      return member.kv?.store.lastApplied === script.status(leader).commitIndex;
    });
    member.setBack(copy);
    member.start();
    const refused = () => script.cluster.coverage.counts.get("outdated directory refused") === 1;
    await script.until("the member to be refused", refused, 10 * script.electionTimeoutMs);
    await script.end();
  });
});

describe("a clone of a running member", () => {
  it("is refused without affecting the original", async () => {
    const script = await Script.startCalm();
    const { cluster } = script;
    const leader = await script.leader();
    const [member] = script.others(leader) as [typeof leader];
    await script.advance(2 * script.electionTimeoutMs);
    cluster.addTwin(member, member.disk.copy());
    await script.advance(4 * script.electionTimeoutMs);
    cluster.twins[0]!.crash("process");
    cluster.network.breakConnection(leader.id, member.id);
    await script.fill(leader, 5);
    await script.advance(4 * script.electionTimeoutMs);
    const { peers, last } = script.status(leader);
    expect(peers.find(({ id }) => id === member.id)?.matchIndex).toBe(last.index);
    await script.end();
  });

  it("cannot cause the original to be replaced", async () => {
    const script = await Script.startCalm();
    const { cluster } = script;
    const { world, network, random, witness } = cluster;
    const leader = await script.leader();
    const [member, other] = script.others(leader) as [typeof leader, typeof leader];
    const channels = channelsOf({
      ...{ world, network, random, process: other.process! },
      nodeAt: (address) => cluster.nodeAt(address),
      onBug: (error) => witness.report("client", String(error)),
    });
    const asked = script.track(async () => {
      const joined = await joinCluster({
        endpoints: [leader.address],
        nodeId: member.id as NodeId,
        address: "copy:9081",
        joinAs: "promotable",
        instanceId: instanceIdOf(member.id, 2),
        replaces: instanceIdOf(member.id, 1),
        timeoutMs: 5_000,
        clock: new WorldClock(world),
        logger: silentLogger,
        connect: connecting(channels),
      });
      return joined.leader;
    });
    await script.until("the response", () => asked.status !== "pending");
    expect(asked.status).toBe("CLUSTER_UNAVAILABLE rejected");
    expect(script.members(leader)).toBe("1 active, 2 active, 3 active");
    await script.end();
  });
});

describe("cluster bootstrap", () => {
  it("does not happen with two empty members while the member with the data is down", async () => {
    const script = await Script.startCalm();
    const holder = await script.leader();
    await script.fill(holder, 1);
    holder.crash("process");
    const emptied = script.others(holder);
    for (const node of emptied) node.wipe(true);
    for (const node of emptied) node.start();
    await script.advance(10 * script.electionTimeoutMs);
    expect(script.cluster.leader).toBeUndefined();
    holder.start();
    await script.until("both nodes to stop", () => emptied.every(({ isSpent }) => isSpent));
  });

  it("does not count a node that joined later and still has an empty log", async () => {
    const script = await Script.startCalm({ voters: 1, learners: 1 });
    const voter = await script.leader();
    await script.fill(voter, 1);
    const removed = script.change(voter, { kind: "removeNode", nodeId: 2 as NodeId });
    await script.until("the removal", () => removed.status === "ok");
    await script.join(2, "readOnly");
    voter.wipe(true);
    voter.start();
    await script.advance(10 * script.electionTimeoutMs);
    expect(script.cluster.leader).toBeUndefined();
  });

  it("accepts no writes until the data directories of all initial members are recorded", async () => {
    const script = await Script.withLogs([[1], [1], [1]], 1);
    const unmet = script.node(3);
    for (const node of script.others(unmet)) node.start();
    const early = script.put(await script.leader(), "x", "early");
    await script.until("the response", () => early.status !== "pending");
    expect(early.status).toBe("CLUSTER_UNAVAILABLE rejected");
    await script.end();
  });
});

describe("a client of another cluster", () => {
  it("writes nothing to this cluster when its own node's address now points at this cluster's leader", async () => {
    const script = await Script.startCalm({ voters: 1 });
    const { cluster } = script;
    const stranger = cluster.addStranger(await script.leader());
    const client = script.track(() => runStrangerClient(cluster, stranger).then(() => undefined));
    const answered = () => cluster.coverage.counts.get("client of another cluster answered")! > 0;
    await script.until("a write in its own cluster", answered);
    stranger.crash("process");
    await script.until("the client's last write", () => client.status === "ok");
    await script.end();
  });
});
