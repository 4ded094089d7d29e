// @group long
import { describe, expect, it } from "vitest";
import type { JudgedLoad } from "../clients/judged-load.ts";
import type { Host } from "../network/host.ts";
import { TestCluster } from "./test-cluster.ts";

const slowMs = 1_000;
const quickMs = 300;
/** Puts that must be acknowledged after each step, to show that the cluster is available. */
const putsPerStep = 20;

/** Returns `d-engine start` options that override the test cluster's election settings. */
function election(timeoutMs: number): string[] {
  return ["--election-timeout-ms", `${timeoutMs}`, "--heartbeat-interval-ms", `${timeoutMs / 10}`];
}

async function untilServed(test: TestCluster, { history }: JudgedLoad): Promise<void> {
  const puts = (): number => history.count(({ op, status }) => op === "put" && status === "ok");
  const before = puts();
  await test.until("acknowledged writes", () => puts() >= before + putsPerStep, 60_000);
}

/** Partitions the leader and waits for a follower to take over, whatever their settings. */
async function cutLeaderOff(test: TestCluster): Promise<void> {
  const { leader, followers } = test;
  const next = test.cluster.nextLeader(20 * slowMs);
  await test.cutBetween([leader], followers);
  expect(followers).toContain(await next);
}

describe("a rolling restart that changes the election settings", () => {
  it("loses no write and stays linearizable, even if the leader is partitioned midway", async () => {
    await using test = await TestCluster.start(3, slowMs);
    await using load = test.judgedLoad();
    const restart = async (node: Host, timeoutMs: number): Promise<void> => {
      expect(await test.cluster.closeGracefully(node)).toBe(true);
      await test.cluster.start(node, election(timeoutMs));
      await untilServed(test, load);
    };
    await untilServed(test, load);
    const [first, ...others] = test.cluster.nodes;
    await restart(first!, quickMs);
    // One node has the new settings, two have the old ones.
    await cutLeaderOff(test);
    await untilServed(test, load);
    await test.heal();
    for (const node of others) await restart(node, quickMs);
    await restart(first!, slowMs);
    expect([...(await load.stop()), ...(await load.verify()), ...test.unexpected]).toEqual([]);
  }, 300_000);
});
