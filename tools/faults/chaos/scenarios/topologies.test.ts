import { setTimeout as pause } from "node:timers/promises";
import { connect } from "d-engine/client";
import { describe, expect, it } from "vitest";
import { TestCluster } from "./test-cluster.js";

// The simulator draws such partitions too.
describe.concurrent("a cluster with broken network links", () => {
  it("keeps the leader when a long-partitioned node rejoins", async () => {
    await using test = await TestCluster.start();
    const { leader, followers } = test;
    const { term } = test.cluster;
    const away = followers[0]!;
    await test.cutBetween(
      [away],
      test.cluster.nodes.filter((node) => node !== away),
    );
    await pause(10 * test.electionTimeoutMs);
    await using client = await connect(test.addresses([leader]));
    await client.put("k", "while it was away");
    await test.heal();
    await test.expectNoElection(6);
    expect(test.cluster).toMatchObject({ leader, term });
    await using local = await connect(test.addresses([away]));
    expect(await local.getString("k", { consistency: "linearizable" })).toBe("while it was away");
  }, 180_000);

  it("elects a new leader when the old one can send but not receive", async () => {
    await using test = await TestCluster.start();
    const deaf = test.leader;
    for (const node of test.followers) await test.network.block(node, deaf);
    const next = await test.cluster.nextLeader(10 * test.electionTimeoutMs);
    expect(next).toBeDefined();
    expect(next).not.toBe(deaf);
    await test.expectNoElection(6);
  }, 180_000);

  it("keeps the leader when a follower can send but not receive", async () => {
    await using test = await TestCluster.start();
    const { leader } = test;
    const deaf = test.followers[0]!;
    for (const node of test.cluster.nodes) {
      if (node !== deaf) await test.network.block(node, deaf);
    }
    await test.expectNoElection(8);
    await test.heal();
    await test.expectNoElection(6);
    expect(test.leader).toBe(leader);
  }, 180_000);

  it("elects a new leader when the old one can reach only a single voter", async () => {
    await using test = await TestCluster.start(5);
    const old = test.leader;
    const [bridge, third, fourth, gone] = test.followers;
    await test.cluster.kill(gone!);
    await test.cutBetween([old], [third!, fourth!]);
    await test.until(
      "a leader in the connected quorum",
      () => [bridge, third, fourth].includes(test.cluster.leader),
      20 * test.electionTimeoutMs,
    );
    await using client = await connect(test.addresses([third!]));
    await client.put("k", "v", { timeoutMs: 10_000 });
  }, 180_000);

  it("keeps a stable leader when two nodes can reach the third node but not each other", async () => {
    await using test = await TestCluster.start();
    const [middle, end] = test.followers;
    // The link between the leader and `end` is cut, while `middle` reaches both.
    await test.cutBetween([test.leader], [end!]);
    await pause(5 * test.electionTimeoutMs);
    await test.expectNoElection(6);
    await using client = await connect(test.addresses([middle!]));
    await client.put("k", "v", { timeoutMs: 10_000 });
    expect(await client.getString("k", { consistency: "linearizable" })).toBe("v");
  }, 180_000);
});
