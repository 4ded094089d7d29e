/*
 * The totals of a schedule's runs. They are part of its record, so they cost no write and count each run
 * once. A process of 0.4.0 drops them, which Prometheus takes for an ordinary reset of the counters.
 */
import { addDuration, countsIn, type Durations } from "../internal/durations.ts";

/** In the order in which they are stored. */
export const RUN_OUTCOMES = ["done", "failed", "timed out", "stopped"] as const;

export interface RunTotals {
  /** The number of runs with each of `RUN_OUTCOMES`. */
  readonly outcomes: number[];
  readonly ran: Durations;
  /** From the scheduled time to the start. */
  readonly waited: Durations;
}

/** Totals stay encoded between runs, because one string takes the least memory. */
export function decodeTotals(text = ""): RunTotals {
  const [outcomes = [], ran = [], waited = []] = text
    .split(" ")
    .map((list) => countsIn(list.split(",").map(Number)));
  return { outcomes: RUN_OUTCOMES.map((_, at) => outcomes[at] ?? 0), ran, waited };
}

/** Returns the encoded totals with one more run. */
export function withOutcome(
  text: string | undefined,
  outcome: (typeof RUN_OUTCOMES)[number],
  { ranMs, waitedMs }: { readonly ranMs?: number; readonly waitedMs?: number | undefined } = {},
): string {
  const { outcomes, ran, waited } = decodeTotals(text);
  outcomes[RUN_OUTCOMES.indexOf(outcome)]! += 1;
  if (ranMs !== undefined) addDuration(ran, ranMs);
  if (waitedMs !== undefined) addDuration(waited, waitedMs);
  return [outcomes, ran, waited].map((list) => list.map((count) => count || "").join()).join(" ");
}
