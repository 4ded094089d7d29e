// @group long
import { rmSync } from "node:fs";
import { connectLazily } from "d-engine/client";
import { describe, expect, it } from "vitest";
import { TestCluster } from "./test-cluster.ts";

/** Stops one follower and starts it again with an empty directory. */
async function replaceFollower(test: TestCluster, args: readonly string[]): Promise<number> {
  const node = test.followers[0]!;
  await test.until("every instance to be recorded", () =>
    test.cluster.nodes.every((id) =>
      new RegExp(`recorded instance [0-9a-f]{32} of node ${id}\\b`).test(test.output),
    ),
  );
  await test.cluster.kill(node);
  rmSync(test.cluster.dataDir(node), { recursive: true });
  await test.cluster.start(node, args);
  return node;
}

describe.concurrent("an impostor node", () => {
  it.each([
    {
      name: "with a wiped data directory",
      args: [],
      says: (node: number) =>
        new RegExp(
          `node ${node} is known as instance.*member replace ${node}.*then start it again`,
        ),
      ends: [expect.stringContaining("exited unexpectedly with code 6")],
    },
    {
      name: "from another cluster",
      args: ["--cluster-token", "another"],
      says: (node: number) =>
        new RegExp(`node ${node} belongs to cluster.*compare initial_cluster and cluster_token`),
      ends: [],
    },
  ])(
    "is rejected with a suggested fix and never counts toward the quorum: $name",
    async ({ args, says, ends }) => {
      await using test = await TestCluster.start();
      const { leader } = test;
      await using client = connectLazily(test.addresses([leader]));
      await client.put("k", "before");
      const stranger = await replaceFollower(test, args);
      // Once a node has exited, its output is only in the report of its exit.
      const said = () => [test.output, ...test.unexpected].join("\n");
      await test.until("the node to be refused", () => says(stranger).test(said()));
      // With the third node down, only the impostor could complete a majority.
      const third = test.cluster.nodes.find((node) => node !== leader && node !== stranger)!;
      await test.cluster.kill(third);
      const term = test.cluster.term;
      const timeoutMs = 4 * test.electionTimeoutMs;
      await expect(client.put("k", "alone", { timeoutMs })).rejects.toMatchObject({
        name: "EngineError",
      });
      await expect(client.getLinearizable("k", { timeoutMs: 1_000 })).rejects.toMatchObject({
        code: expect.stringMatching(/CLUSTER_UNAVAILABLE|NOT_LEADER/),
      });
      expect(test.cluster.term).toBe(term);
      await test.cluster.start(third);
      await client.put("k", "after", { timeoutMs: 30_000 });
      expect(await client.getString("k", { consistency: "linearizable" })).toBe("after");
      expect(test.unexpected).toEqual(ends);
    },
    120_000,
  );
});
