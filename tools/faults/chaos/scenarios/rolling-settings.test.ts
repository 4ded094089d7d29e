import { describe, expect, it } from "vitest";
import type { JudgedLoad } from "../clients/judged-load.js";
import type { Host } from "../network/host.js";
import { TestCluster } from "./test-cluster.js";

const slowMs = 1_000;
const quickMs = 300;
/** Acknowledged after each step: somebody leads and takes writes (L1). */
const putsPerStep = 20;

/** What `d-engine start` is told in place of the settings that a test cluster begins with. */
function election(timeoutMs: number): string[] {
  return ["--election-timeout-ms", `${timeoutMs}`, "--heartbeat-interval-ms", `${timeoutMs / 10}`];
}

async function untilServed(test: TestCluster, { history }: JudgedLoad): Promise<void> {
  const puts = (): number => history.count(({ op, status }) => op === "put" && status === "ok");
  const before = puts();
  await test.until("writes are acknowledged", () => puts() >= before + putsPerStep, 60_000);
}

/** Its followers hear no leader, whatever each of them is set to; the clients beside it see it alone. */
async function cutLeaderOff(test: TestCluster): Promise<void> {
  const { leader, followers } = test;
  const next = test.cluster.nextLeader(20 * slowMs);
  await test.cutBetween([leader], followers);
  expect(followers).toContain(await next);
}

describe("a rolling restart that changes the election settings (scenario 13)", () => {
  it("loses nothing and answers no read wrongly, though the leader is cut off in between", async () => {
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
