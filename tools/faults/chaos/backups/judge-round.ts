import { Prng, retried } from "../../../harness/index.ts";
import {
  checkKeys,
  checkLags,
  checkStop,
  checkTime,
  differences,
  exactlyTimed,
} from "./check-restores.ts";
import type { Outcome, Stage } from "./inflict-faults.ts";
import { readState } from "./oracle.ts";
import type { Span } from "./restorer.ts";

export interface Verdict {
  readonly summary: string;
  readonly failures: readonly string[];
}

const dayMs = 86_400_000;

/** Deletes the original's directories, restores the backups, and compares. */
export async function judgeRound(stage: Stage, outcome: Outcome): Promise<Verdict> {
  const { fleet, oracle, restorer, proxy } = stage;
  const { history } = fleet;
  const spans = await restorer.spans();
  const isOracleBehind = spans.some(({ to }) => to.revision > oracle.revision);
  const failures = isOracleBehind ? await completeOracle(stage) : [];
  await fleet.deleteDirectories();
  const last = await restorer.restore("the last restore");
  for (const restored of [...outcome.drills, last]) {
    failures.push(...checkKeys(restored, oracle), ...checkLags(restored, history));
  }
  if (outcome.stop !== undefined) failures.push(...checkStop(last, history, outcome.stop));
  if (spans.at(-1)?.to.revision !== last.revision) {
    failures.push(`${last.name} has revision ${last.revision}, but the spans are ${shown(spans)}`);
  }
  failures.push(...checkUnbroken(stage, outcome, spans), ...(await checkUntil(stage, spans)));
  const lags = history.samples.filter(({ lagMs }) => lagMs !== undefined).length;
  if (lags === 0) failures.push("the round proved too little: no lag was reported");
  const summary =
    `${history.writes.length} writes, ${history.jobs} jobs, ${lags} lags, ` +
    `${new Set(history.samples.map(({ term }) => term)).size} terms, ` +
    `${proxy.disturbed} disturbed requests, ${outcome.drills.length + 3} restores; after ` +
    `${stage.plan.end}, revision ${last.revision} of ${oracle.revision} with ${last.pieces} ` +
    `pieces; ${outcome.seriesBroken} broken series, spans ${shown(spans)}`;
  return { summary, failures };
}

/**
 * Runs the original once more, without backups, for the revisions that the watch had not received
 * when the processes ended.
 */
async function completeOracle({ fleet, client, oracle }: Stage): Promise<string[]> {
  await fleet.startAll("readOnly");
  const { revision, keys } = await retried("the original's keys", () => readState(client));
  await oracle.reach(revision);
  await fleet.killAll();
  const found = differences(oracle.keysAt(revision), keys, () => "yes");
  return found.map((text) => `the original differs from its watch: ${text}`);
}

function checkUnbroken({ plan, fleet }: Stage, outcome: Outcome, spans: readonly Span[]): string[] {
  if (!plan.isUnbroken) return [];
  if (outcome.seriesBroken > 0) return [`backup_series_broken_total is ${outcome.seriesBroken}`];
  // Retention keeps the last backup of a day without the writes after it.
  const firstDay = Math.floor(fleet.history.writes[0]!.sent.wallMs / dayMs);
  const spansMax = 1 + Math.floor(Date.now() / dayMs) - firstDay;
  if (spans.length <= spansMax && !spans.some(({ endsInGap }) => endsInGap)) return [];
  return [`the backups have a gap without an outage or forced purge: ${shown(spans)}`];
}

/** Restores up to a random revision and a random time, both within a listed span. */
async function checkUntil(stage: Stage, spans: readonly Span[]): Promise<string[]> {
  const { plan, fleet, oracle, restorer } = stage;
  const random = new Prng(plan.seed).split("until");
  const { from, to } = random.pick(spans);
  const revision = random.between(from.revision, to.revision);
  const byRevision = await restorer.restore(`--until ${revision}`, String(revision));
  // The bounds are tightest around an exactly timed write.
  const times = exactlyTimed(fleet.history)
    .flatMap(({ sent, acknowledged }) => [sent.wallMs - 1, acknowledged.wallMs])
    .filter((wallMs) => wallMs >= from.atMs && wallMs <= to.atMs);
  const anyMs = from.atMs + random.between(0, Math.max(0, to.atMs - from.atMs));
  const wallMs = times.length > 0 && random.chance(0.7) ? random.pick(times) : anyMs;
  const time = new Date(wallMs).toISOString();
  const byTime = await restorer.restore(`--until ${time}`, time);
  return [
    ...(byRevision.revision === revision ? [] : [`${byRevision.name} gave ${byRevision.revision}`]),
    ...checkKeys(byRevision, oracle),
    ...checkKeys(byTime, oracle),
    ...checkTime(byTime, fleet.history, wallMs),
  ];
}

function shown(spans: readonly Span[]): string {
  return spans
    .map(({ from, to, endsInGap }) => `${from.revision}-${to.revision}${endsInGap ? " (gap)" : ""}`)
    .join(", ");
}
