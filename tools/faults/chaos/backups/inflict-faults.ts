import type { ClusterAdmin, EngineClient } from "d-engine";
import { assertNever } from "../../../../src/base/invariant.ts";
import { machineMs, PATIENCE_MS, retried } from "../../../harness/index.ts";
import type { CleanStop } from "./check-restores.ts";
import type { Fleet } from "./fleet.ts";
import { savedBeforeMs } from "./history.ts";
import type { Oracle } from "./oracle.ts";
import type { OutageProxy } from "./outage-proxy.ts";
import type { Plan, Step } from "./plan.ts";
import type { Restored, Restorer } from "./restorer.ts";

/** The running parts of a round. */
export interface Stage {
  readonly plan: Plan;
  readonly fleet: Fleet;
  readonly proxy: OutageProxy;
  readonly client: EngineClient;
  readonly admin: ClusterAdmin;
  readonly oracle: Oracle;
  readonly restorer: Restorer;
  readonly log: (message: string) => void;
}

export interface Outcome {
  /** The restores during outages: what a loss of the directory at that time would have left. */
  readonly drills: readonly Restored[];
  readonly seriesBroken: number;
  readonly stop: CleanStop | undefined;
}

/** Sixteen pieces are merged into one. */
const manyPieces = 18;

/** Carries out the plan's steps, and ends all processes. */
export async function inflictFaults(stage: Stage): Promise<Outcome> {
  const { plan, fleet, proxy, restorer, log } = stage;
  const drills: Restored[] = [];
  let seriesBroken = 0;
  await fleet.writes(1);
  await backUp(stage, false);
  for (const [at, step] of plan.steps.entries()) {
    log(`step ${at + 1}: ${JSON.stringify(step)}`);
    await beginOutage(stage, step);
    if (step === plan.steps.find(({ outage }) => outage !== undefined)) await flood(stage);
    seriesBroken = Math.max(seriesBroken, await fleet.seriesBroken());
    await strike(stage, step);
    await fleet.writes(step.writes);
    if (step.outage !== undefined) {
      await proxy.freeze();
      drills.push(await restorer.restore(`the restore in step ${at + 1}`));
      await proxy.setOutage(undefined);
    }
    await doChore(stage, step.chore);
  }
  log(`end: ${plan.end}`);
  if (plan.end === "killInOutage") await proxy.setOutage("hangs");
  seriesBroken = Math.max(seriesBroken, await fleet.seriesBroken());
  await fleet.writes(20);
  const stop = plan.end === "stop" ? await stopAll(stage) : undefined;
  await fleet.killAll();
  await proxy.freeze();
  return { drills, seriesBroken, stop };
}

async function beginOutage({ proxy, fleet }: Stage, { outage }: Step): Promise<void> {
  const { disturbed } = proxy;
  await proxy.setOutage(outage);
  if (outage === undefined || outage === "refuses") return;
  await fleet.until("a request to meet the outage", () => proxy.disturbed > disturbed);
}

async function flood({ plan, client }: Stage): Promise<void> {
  for (let at = 0; at < plan.floodMiB; at++) {
    await retried("a large put", () => client.put("flood", new Uint8Array(2 ** 20).fill(at)));
  }
}

async function strike(
  { fleet, proxy, admin }: Stage,
  { fault, outage, writes }: Step,
): Promise<void> {
  const leader = await fleet.leader();
  await fleet.writes(writes);
  const next = (leader + 1) % fleet.members.length;
  if (fault === "transfer") {
    return await retried("a transfer of leadership", () => admin.transferLeadership(next + 1));
  }
  const slot = fault === "killFollower" ? next : leader;
  const member = fleet.members[slot]!;
  if (fault !== "stop") {
    await member.kill();
  } else {
    // A stop would wait for hanging requests until its generous timeout.
    if (outage === "hangs") await proxy.setOutage("refuses");
    await member.stop();
  }
  await fleet.start(slot);
}

async function doChore(stage: Stage, chore: Step["chore"]): Promise<void> {
  const { fleet, client, oracle } = stage;
  switch (chore) {
    case "none":
      return;
    case "compact":
      // The oracle still needs later revisions. A repeated call finds the work done.
      return await retried("a compaction", () =>
        client.compact(oracle.revision).catch((error) => {
          if (error.code !== "COMPACTED") throw error;
        }),
      );
    case "fullBackup":
      return await backUp(stage, true);
    case "manyPieces":
      for (let piece = 0; piece < manyPieces; piece++) {
        await retried("a put", () => client.put("piece", String(piece)));
        await backUp(stage, false);
      }
      return;
    case "catchUp": {
      const [{ samples }, nowMs] = [fleet.history, machineMs()];
      await fleet.until("an upload", () => samples.some((one) => savedBeforeMs(one) > nowMs));
      return;
    }
    default:
      assertNever(chore);
  }
}

async function backUp({ admin }: Stage, full: boolean): Promise<void> {
  await retried("a backup", () => admin.backUp({ full, timeoutMs: PATIENCE_MS }));
}

/** Stops each process while it is the host or leader, except for the last node of a cluster. */
async function stopAll({ plan, fleet, oracle }: Stage): Promise<CleanStop> {
  const isCluster = plan.layout === "cluster";
  // The last leader loses its majority, and with it the ability to finish writes.
  if (isCluster) await Promise.all(fleet.members.map((member) => member.idle()));
  const running = new Set(fleet.members);
  const { revision } = oracle;
  let [beganMs, hasWarned] = [0, false];
  while (running.size > 0) {
    const member = running.size === 1 ? [...running][0]! : fleet.members[await fleet.leader()]!;
    beganMs = machineMs();
    await member.stop();
    running.delete(member);
    hasWarned = member.hasWarned;
  }
  // Writes that are acknowledged during a stop get a fixed time, which a busy machine may exceed.
  return { revision, savedBeforeMs: hasWarned ? beganMs : Number.POSITIVE_INFINITY };
}
