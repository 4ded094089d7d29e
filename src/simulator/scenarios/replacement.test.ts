// @group long
import { describe, expect, it } from "vitest";
import type { NodeId } from "../../base/ids.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { quietPlan, Script } from "../testing/script.ts";

const replaceAfterMs = 2_000;

/** Wipes a member's data and restarts it with the same settings. */
function loseDirectory(node: SimulatedNode): void {
  expect(node.wipe(true)).toBe(true);
  node.start();
}

/** Returns the leader after one write, since an empty cluster could just bootstrap again. */
async function leaderOf(script: Script): Promise<SimulatedNode> {
  const leader = await script.leader();
  const write = script.put(leader, "x", "kept");
  await script.until("the write", () => write.status === "ok");
  return leader;
}

const hasRejoined = (node: SimulatedNode): boolean => node.driver !== undefined && !node.isDamaged;

describe("members that lost their directories", () => {
  it("rejoin one at a time without losing acknowledged writes", async () => {
    const script = await Script.startCalm({ replaceAfterMs });
    await leaderOf(script);
    for (const node of script.cluster.nodes) {
      loseDirectory(node);
      await script.until("the node to rejoin", () => hasRejoined(node));
      const votes = async () => script.members(await script.leader());
      await script.until(
        "the node to become a voter",
        () => node.driver?.status().role !== "learner",
      );
      expect(await votes()).toBe("1 active, 2 active, 3 active");
    }
    const read = script.get(await script.leader(), "x", "linearizable");
    await script.until("the read", () => read.status !== "pending");
    expect(read).toEqual({ status: "ok", value: "kept" });
    await script.end();
  });

  it("are re-added by the next leader if the old one crashes right after removing them", async () => {
    const script = await Script.startCalm({ voters: 5, replaceAfterMs });
    const leader = await leaderOf(script);
    const [lost] = script.others(leader) as [SimulatedNode];
    loseDirectory(lost);
    const isRemoved = () => !script.cluster.roster.has(lost.id);
    await script.until("the node's removal", isRemoved);
    leader.crash("process");
    await script.until("the node to rejoin", () => hasRejoined(lost));
    leader.start();
    await script.end();
  });

  it("wait for an operator when automatic replacement is off", async () => {
    const script = await Script.startCalm({ replaceAfterMs: 0 });
    const [lost] = script.others(await leaderOf(script)) as [SimulatedNode];
    loseDirectory(lost);
    await script.until("the node to rejoin", () => hasRejoined(lost));
    const { counts } = script.cluster.coverage;
    expect(counts.get("lost member replaced by hand")).toBe(1);
    await script.end();
  });
});

describe("a data directory that was lost before its instance ID was recorded", () => {
  it("is replaced by a new directory, which then counts as the member", async () => {
    const script = await Script.withLogs([[], [1], [1]], 1);
    const { nodes } = script.cluster;
    const [lost] = nodes as [SimulatedNode];
    expect(lost.wipe(true)).toBe(true);
    for (const node of nodes) node.start();
    await script.until("the bootstrap", () => nodes.some((node) => node.takesWrites));
    expect(hasRejoined(lost)).toBe(true);
    await script.end();
  });
});

describe("automatic membership changes", () => {
  it("replace a silent voter with a waiting learner, and readmit the voter later", async () => {
    const script = await Script.startCalm({ learners: 1, replaceAfterMs });
    const [silent] = script.others(await leaderOf(script), script.node(4)) as [SimulatedNode];
    silent.crash("process");
    const votes = () => script.node(4).driver?.status().role !== "learner";
    await script.until("the learner to become a voter", votes);
    silent.start();
    await script.until(
      "the old voter to rejoin",
      () => hasRejoined(silent) && silent.joinedAt !== 0,
    );
    await script.end();
  });

  it.each([true, false])(
    "are finished by the next leader if the old one crashes after the removal (autoPromote: %s)",
    async (autoPromote) => {
      const raft = { ...quietPlan.raft, autoPromote };
      const script = await Script.startCalm({ voters: 5, learners: 1, replaceAfterMs, raft });
      const leader = await leaderOf(script);
      const [silent] = script.others(leader, script.node(6)) as [SimulatedNode];
      const { roster } = script.cluster;
      silent.crash("process");
      await script.until("the removal", () => !roster.has(silent.id));
      leader.crash("process");
      await script.until("the voter to be added again", () => roster.has(silent.id));
      const members = script.members(await script.leader());
      expect(members).toContain(`${silent.id} promotable`);
      expect(members).toContain("6 active");
      await script.end();
    },
  );

  it("keep an initial member as a voter until the cluster has bootstrapped", async () => {
    const plan = { voters: 3, learners: 1, replaceAfterMs };
    const script = await Script.withLogs([[], [1], [1], [1]], 1, plan);
    const [late, ...others] = script.cluster.nodes as [SimulatedNode, ...SimulatedNode[]];
    for (const node of others) node.start();
    const leader = await script.leader(others);
    await script.advance(3 * replaceAfterMs);
    expect(script.members(leader)).toBe("1 active, 2 active, 3 active, 4 promotable");
    late.start();
    await script.until("the bootstrap", () => others.some((node) => node.takesWrites));
    await script.end();
  });

  it("never result in a set of voters whose majority is unresponsive", async () => {
    const script = await Script.startCalm({ replaceAfterMs });
    const leader = await leaderOf(script);
    const [silent, running] = script.others(leader) as [SimulatedNode, SimulatedNode];
    silent.crash("process");
    await script.advance(1.5 * script.electionTimeoutMs);
    const call = script.change(leader, { kind: "removeNode", nodeId: running.id as NodeId });
    await script.until("the response", () => call.status !== "pending");
    expect(call.status).toBe("QUORUM_AT_RISK rejected");
    silent.start();
    await script.end();
  });
});
