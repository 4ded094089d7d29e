import { EngineError } from "../../base/errors.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { Span } from "./run-times.ts";

/** How a run ended. */
export type RunOutcome = "done" | "failed" | "timed out";

/** The stored state of a schedule. */
export interface ScheduleState {
  /** The latest scheduled time that was started or skipped, in Unix milliseconds. */
  readonly slotMs: number;
  /** Whether the run at `slotMs` has finished. */
  readonly isDone: boolean;
  /** The occurrences that have been started, in order. */
  readonly runs: readonly Span[];
  /** Occurrences up to `slotMs` are skipped. `atMs` is when the writer recorded this. */
  readonly leftOut?: { readonly slotMs: number; readonly atMs: number } | undefined;
  /** The time zone and cron expression. */
  readonly plan?: string | undefined;
  /** Outcome of the last finished run. */
  readonly outcome?: RunOutcome | undefined;
  /** Why that run failed or timed out. */
  readonly error?: string | undefined;
  /** The last run, if `runScheduleNow` started it. Versions before 0.4.0 drop this field. */
  readonly manual?: { readonly atMs: number; readonly isDone: boolean } | undefined;
  /** Occurrences up to this one precede `plan`, so they were not missed. Unset by the next run. */
  readonly plannedMs?: number | undefined;
  /** See run-totals.ts. */
  readonly totals?: string | undefined;
}

export interface ScheduleRecord extends ScheduleState {
  readonly modRevision: number;
}

/**
 * Encodes a record as the two space-separated fields that versions before 0.2 use, followed by the
 * other fields as JSON.
 */
export function encodeRecord({ slotMs, isDone, ...rest }: ScheduleState): string {
  const { runs, leftOut, plan, outcome, error, manual, plannedMs, totals } = rest;
  const more = {
    runs: runs.map(({ fromMs, toMs }) => [fromMs, toMs]),
    leftOut: leftOut && [leftOut.slotMs, leftOut.atMs],
    plan,
    outcome,
    error,
    manual: manual && [manual.atMs, Number(manual.isDone)],
    planned: plannedMs,
    totals,
  };
  return `${slotMs} ${isDone ? "done" : "begun"} ${JSON.stringify(more)}`;
}

/** @throws EngineError `INVALID_REQUEST` if the key does not hold a schedule record */
export function decodeRecord(
  what: string,
  { value, modRevision }: Pick<KeyRecord, "value" | "modRevision">,
): ScheduleRecord {
  const written = new TextDecoder().decode(value);
  const [, slot, state, rest] = /^(\d+) (done|begun)(?: (\{.*\}))?$/s.exec(written) ?? [];
  const slotMs = Number(slot);
  const more = rest === undefined ? {} : moreOf(rest);
  if (Number.isSafeInteger(slotMs) && more !== undefined) {
    const runs = [{ fromMs: slotMs, toMs: slotMs }];
    return { runs, ...more, slotMs, isDone: state === "done", modRevision };
  }
  const message = `the record of ${what} is malformed: ${JSON.stringify(written.slice(0, 40))}`;
  throw new EngineError("INVALID_REQUEST", `${message}; delete the key to start over`);
}

type Written = Partial<{
  runs: unknown;
  leftOut: unknown;
  plan: unknown;
  outcome: unknown;
  error: unknown;
  manual: unknown;
  planned: unknown;
  totals: unknown;
}>;

function moreOf(text: string): Omit<ScheduleState, "slotMs" | "isDone"> | undefined {
  let written: Written;
  try {
    written = JSON.parse(text);
  } catch {
    return undefined;
  }
  const { runs, leftOut, plan, outcome, error, manual, planned, totals } = written;
  if (!Array.isArray(runs) || !runs.every(isPair)) return undefined;
  return {
    runs: runs.map(([fromMs, toMs]) => ({ fromMs, toMs })),
    leftOut: isPair(leftOut) ? { slotMs: leftOut[0], atMs: leftOut[1] } : undefined,
    plan: typeof plan === "string" ? plan : undefined,
    outcome: outcome === "failed" || outcome === "timed out" ? outcome : "done",
    ...(typeof error === "string" && { error }),
    ...(isPair(manual) && { manual: { atMs: manual[0], isDone: manual[1] === 1 } }),
    ...(typeof planned === "number" && { plannedMs: planned }),
    ...(typeof totals === "string" && { totals }),
  };
}

function isPair(value: unknown): value is [number, number] {
  return Array.isArray(value) && value.length === 2 && value.every(Number.isSafeInteger);
}
