import { setTimeout as delay } from "node:timers/promises";
import { millis } from "../report/text.ts";
import type { WorkSettings } from "./bench-queue.ts";
import { machineMs } from "./job-calls.ts";
import { counted, type JobContext, type JobRow, type Measure, summary } from "./job-rows.ts";
import type { Subject } from "./subjects.ts";
import { runJobs, Testbed, untilRun } from "./testbed.ts";

const clusterTtlMs = 2_000;
/** Lets the surviving worker become idle before the kill. */
const settleMs = 200;
const killsMax = 3;

type Victim = "guest" | "host" | "cluster client";

/** Measures the time from `kill -9` of a worker until another process runs its job. */
export const recovery: Measure = async (context) => {
  const ours = context.subjects.filter((subject) => subject !== "BullMQ on Valkey");
  const inCluster = `three nodes, lease of ${counted(clusterTtlMs)} ms`;
  return [
    await row(context, ours, "guest", "guest killed", 1_000),
    await row(context, ours, "host", "host killed", 1_000),
    await row(context, ours, "cluster client", inCluster, clusterTtlMs + 1_000),
  ];
};

/** Measures the same once for BullMQ on Valkey, which takes a minute with its default settings. */
export const valkeyRecovery: Measure = async (context) => [
  await row({ ...context, repetitions: 1 }, ["BullMQ on Valkey"], "guest", "worker killed"),
];

async function row(
  context: JobContext,
  subjects: readonly Subject[],
  victim: Victim,
  what: string,
  targetMs?: number,
): Promise<JobRow> {
  const figures: JobRow["figures"] = {};
  for (const subject of subjects) {
    context.progress(`${what}, ${subject}`);
    const takenMs: number[] = [];
    while (takenMs.length < Math.min(killsMax, context.repetitions)) {
      takenMs.push(await killOnce(context, subject, victim));
    }
    figures[subject] = summary(takenMs, millis);
  }
  const target = targetMs === undefined ? "" : counted(targetMs);
  return { what: `Until a job runs again, ms: ${what}`, figures, target };
}

async function killOnce(context: JobContext, subject: Subject, victim: Victim): Promise<number> {
  await using testbed = new Testbed(context, subject, "recovery");
  const isCluster = victim === "cluster client";
  const host = isCluster ? await testbed.startCluster() : await testbed.startStore();
  const [doomed, survivor] = await Promise.all([
    victim === "host" ? host! : testbed.start("victim"),
    testbed.start("survivor", { mayHost: true }),
  ]);
  const settings: WorkSettings = isCluster ? { slots: 1, ttlMs: clusterTtlMs } : { slots: 1 };
  await doomed.call("fill", 1);
  await doomed.call("work", settings, true);
  await untilRun([doomed], 1);
  let killedMs = 0;
  const { runs } = await runJobs([survivor], settings, 1, async () => {
    await delay(settleMs);
    killedMs = machineMs();
    doomed.kill();
  });
  return runs[0]!.startedMs - killedMs;
}
