// @group long
import { setTimeout as pause } from "node:timers/promises";
import {
  type Consistency,
  connect,
  connectLazily,
  type EngineClient,
  EngineError,
  isEngineError,
} from "d-engine/client";
import { describe, expect, it } from "vitest";
import { TestCluster } from "./test-cluster.ts";

const strongLevels = ["linearizable", "lease"] as const satisfies readonly Consistency[];

/** Attempts one read on a single node, and returns the value or the error. */
async function readOnce(
  client: EngineClient,
  consistency: Consistency,
  timeoutMs: number,
): Promise<string | undefined | EngineError> {
  try {
    return await client.getString("k", { consistency, timeoutMs });
  } catch (error) {
    if (isEngineError(error)) return error;
    throw error;
  }
}

/** Retries until the write is acknowledged, because one sent to the old leader times out. */
async function putUntilAcknowledged(client: EngineClient, timeoutMs: number): Promise<void> {
  for (;;) {
    try {
      await client.put("k", "after", { timeoutMs });
      return;
    } catch (error) {
      if (!isEngineError(error)) throw error;
    }
  }
}

/** Generous, so that tests catch a hung call but tolerate a busy machine. */
const graceMs = 10_000;

describe.concurrent("a leader that lost its majority", () => {
  it("serves no lease or linearizable read after its lease expires while the followers are frozen", async () => {
    await using test = await TestCluster.start();
    const { electionTimeoutMs } = test;
    await using client = connectLazily(test.addresses([test.leader]));
    await client.put("k", "before");
    for (const level of strongLevels) expect(await readOnce(client, level, 5_000)).toBe("before");
    const stopped = test.followers.map((node) => test.cluster.process(node)!);
    for (const process of stopped) process.signal("SIGSTOP");
    // Wait until every earlier leader lease has expired.
    await pause(electionTimeoutMs);
    for (const level of strongLevels) {
      const timeoutMs = 2 * electionTimeoutMs;
      const startedMs = performance.now();
      const answer = await readOnce(client, level, timeoutMs);
      expect(answer).toBeInstanceOf(EngineError);
      expect(performance.now() - startedMs).toBeLessThan(timeoutMs + graceMs);
    }
    expect(await readOnce(client, "eventual", 5_000)).toBe("before");
    for (const process of stopped) process.signal("SIGCONT");
    await client.put("k", "after", { timeoutMs: 20_000 });
    expect(test.unexpected).toEqual([]);
  }, 180_000);

  it("never serves a value older than one that the majority has acknowledged", async () => {
    await using test = await TestCluster.start();
    const old = test.leader;
    await using everywhere = await connect(test.addresses());
    await everywhere.put("k", "before");
    await test.cutBetween([old], test.followers);
    const isolatedMs = performance.now();
    await using beside = connectLazily(test.addresses([old]));
    let acknowledgedMs = Number.POSITIVE_INFINITY;
    const write = putUntilAcknowledged(everywhere, 2 * test.electionTimeoutMs).then(() => {
      acknowledgedMs = performance.now();
    });
    let last = 0;
    while (performance.now() < Math.min(acknowledgedMs, isolatedMs + 40_000) + 1_000) {
      const level = strongLevels[last++ % 2]!;
      const calledMs = performance.now();
      const answer = await readOnce(beside, level, 100);
      if (answer instanceof EngineError) continue;
      expect(calledMs, `${level} read of "${answer}"`).toBeLessThan(acknowledgedMs);
      // The lease began before the partition.
      expect(calledMs - isolatedMs).toBeLessThan(test.electionTimeoutMs);
    }
    await write;
    expect(acknowledgedMs).toBeLessThan(Number.POSITIVE_INFINITY);
    expect(test.unexpected).toEqual([]);
  }, 180_000);

  it("is abandoned by its clients within their deadline", async () => {
    await using test = await TestCluster.start();
    const old = test.leader;
    await using client = await connect(test.addresses([old]));
    await client.put("k", "before");
    await test.cutBetween([old], test.followers);
    // Outcomes may be unknown until the old leader steps down and a new one is elected.
    await test.cluster.nextLeader(30 * test.electionTimeoutMs);
    const timeoutMs = 8 * test.electionTimeoutMs;
    const startedMs = performance.now();
    expect(await readOnce(client, "linearizable", timeoutMs)).toBe("before");
    await client.put("k", "after", { timeoutMs });
    expect(performance.now() - startedMs).toBeLessThan(2 * timeoutMs);
    expect(await readOnce(client, "lease", timeoutMs)).toBe("after");
    expect(test.unexpected).toEqual([]);
  }, 180_000);

  it("reports unavailability to a client that knows no other node", async () => {
    await using test = await TestCluster.start();
    await using client = connectLazily(test.addresses([test.leader]));
    await client.put("k", "before");
    await test.cutBetween([test.leader], test.followers);
    await pause(2 * test.electionTimeoutMs);
    const timeoutMs = 2 * test.electionTimeoutMs;
    const startedMs = performance.now();
    const failure = await client.put("k", "after", { timeoutMs }).catch((error: unknown) => error);
    expect(performance.now() - startedMs).toBeLessThan(timeoutMs + graceMs);
    expect(failure).toMatchObject({ outcome: "rejected" });
    expect(["CLUSTER_UNAVAILABLE", "NOT_LEADER"]).toContain((failure as EngineError).code);
  }, 180_000);
});
