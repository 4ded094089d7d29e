import { expectedBack } from "./expected-back.ts";
import { type History, savedBeforeMs, type Write } from "./history.ts";
import type { Oracle, State } from "./oracle.ts";
import type { Restored } from "./restorer.ts";

const shownMax = 5;

/** The restored keys must equal the original's at the reported revision. */
export function checkKeys({ name, revision, state }: Restored, oracle: Oracle): string[] {
  if (revision > oracle.revision) {
    return [`${name} has revision ${revision}, but the original ended at ${oracle.revision}`];
  }
  const found = differences(oracle.keysAt(revision), state.keys, expectedBack);
  if (state.revision <= revision) found.push(`its own revision is only ${state.revision}`);
  return found.map((text) => `${name}, revision ${revision}: ${text}`);
}

export function differences(
  original: State["keys"],
  copy: State["keys"],
  isBack: typeof expectedBack,
): string[] {
  const found = [...new Set([...original.keys(), ...copy.keys()])].flatMap((key) => {
    const [before, after] = [original.get(key), copy.get(key)];
    const back = before === undefined ? "no" : isBack(key, before.hasLease);
    if (back === "maybe" && after === undefined) return [];
    const expected = back === "no" ? undefined : before?.text;
    if (after?.text === expected) return [];
    return `${JSON.stringify(key)} is ${after?.text ?? "absent"}, but must be ${expected ?? "absent"}`;
  });
  const more = found.length - shownMax;
  return more > 0 ? [...found.slice(0, shownMax), `${more} more keys differ`] : found;
}

/** Every lag that was reported before a restore began is a promise about that restore. */
export function checkLags({ name, revision, beganMs }: Restored, history: History): string[] {
  const lost = firstLost(revision, history);
  if (lost === undefined) return [];
  const broken = history.samples.filter(
    (sample) => sample.receivedMs < beganMs && lost.acknowledged.ms < savedBeforeMs(sample),
  );
  const last = broken.at(-1);
  if (last === undefined) return [];
  const ageMs = (last.askedMs - lost.acknowledged.ms).toFixed(1);
  return [
    `${name} ends at revision ${revision}, but term ${last.term} reported a lag of ${last.lagMs} ms ` +
      `${ageMs} ms after revision ${lost.revision} was acknowledged (${broken.length} false samples)`,
  ];
}

/** The writes that a clean stop must leave in the target. */
export interface CleanStop {
  /** The last revision that the watch had seen when the stop began. */
  readonly revision: number;
  /** Writes that were acknowledged before this time. */
  readonly savedBeforeMs: number;
}

export function checkStop(restored: Restored, history: History, stop: CleanStop): string[] {
  const lost = firstLost(restored.revision, history);
  const isOwed = lost !== undefined && lost.acknowledged.ms < stop.savedBeforeMs;
  const owed = Math.max(stop.revision, isOwed ? lost.revision : 0);
  if (restored.revision >= owed) return [];
  return [`${restored.name} ends at revision ${restored.revision}, but a clean stop left ${owed}`];
}

/** A restore up to the time `wallMs` has no write sent later, and all exactly timed earlier ones. */
export function checkTime({ name, revision }: Restored, history: History, wallMs: number) {
  const early = exactlyTimed(history).find(
    (write) => write.acknowledged.wallMs <= wallMs && write.revision > revision,
  );
  const late = history.writes.find(
    (write) => write.sent.wallMs > wallMs && write.revision <= revision,
  );
  const start = `${name} ends at revision ${revision}, but ${(early ?? late)?.revision} was`;
  if (early) return [`${start} acknowledged ${wallMs - early.acknowledged.wallMs} ms earlier`];
  return late ? [`${start} sent ${late.sent.wallMs - wallMs} ms later`] : [];
}

/**
 * Returns the writes that one leader has both acknowledged and uploaded. The log has no times, so a
 * successor dates the other writes by when it applied them, which is later.
 */
export function exactlyTimed({ writes, samples }: History): Write[] {
  const terms = new Map<number, { fromMs: number; toMs: number }>();
  for (const sample of samples) {
    const { fromMs = sample.receivedMs, toMs = 0 } = terms.get(sample.term) ?? {};
    terms.set(sample.term, { fromMs, toMs: Math.max(toMs, savedBeforeMs(sample)) });
  }
  const periods = [...terms.values()];
  return writes.filter(({ sent, acknowledged }) =>
    periods.some(({ fromMs, toMs }) => sent.ms > fromMs && acknowledged.ms < toMs),
  );
}

/** Returns the write beyond `revision` that was acknowledged first. */
function firstLost(revision: number, { writes }: History): Write | undefined {
  return writes
    .filter((write) => write.revision > revision)
    .sort((a, b) => a.acknowledged.ms - b.acknowledged.ms)[0];
}
