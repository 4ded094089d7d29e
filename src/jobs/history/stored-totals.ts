/* A queue's totals since it was created. For their key, see stored-history.ts. */

import { isEngineError } from "../../base/errors.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { countsIn, type Durations } from "../../coordination/internal/durations.ts";
import { parse } from "../store/job-record.ts";
import { decodeTrend, encodeTrend, type FailureTrend, RecentAttempts } from "./failure-trend.ts";
import { TOTALS } from "./stored-history.ts";

/** In the order in which they are stored. `failed` is the last attempt of a job. */
export const ATTEMPT_OUTCOMES = ["completed", "failed", "retried", "step_retried"] as const;

export type AttemptOutcome = (typeof ATTEMPT_OUTCOMES)[number];

export interface QueueTotals {
  /** The number of attempts with each of `ATTEMPT_OUTCOMES`. */
  readonly outcomes: number[];
  readonly ran: Durations;
  readonly waited: Durations;
  /** The number of runs that have dropped output, if any have. Every row must be a list. */
  readonly drops: number[];
  readonly trend: FailureTrend;
}

const summed = ["outcomes", "ran", "waited", "drops"] as const;

/** Reads the totals of the queue with this key prefix. */
export async function readTotals(client: EngineClient, prefix: string): Promise<QueueTotals> {
  const { entries } = await client.range(prefix + TOTALS, { consistency: "linearizable" });
  return decodeTotals(entries[0]?.value);
}

/** Unreadable totals start over, which Prometheus recognizes as a reset of the counters. */
function rowsIn(value: Uint8Array | undefined): Readonly<Record<string, unknown>> {
  try {
    return Object(value && parse(value));
  } catch (error) {
    if (isEngineError(error, "INVALID_RESPONSE")) return {};
    throw error;
  }
}

function decodeTotals(value: Uint8Array | undefined): QueueTotals {
  const { outcomes, ran, waited, drops, trend } = rowsIn(value);
  return {
    outcomes: countsIn(outcomes),
    ran: countsIn(ran),
    waited: countsIn(waited),
    drops: countsIn(drops),
    trend: decodeTrend(countsIn(trend)),
  };
}

/** The figures that one worker has yet to add to the totals. */
export class AddedTotals {
  readonly outcomes = ATTEMPT_OUTCOMES.map(() => 0);
  readonly ran: Durations = [];
  readonly waited: Durations = [];
  readonly drops: number[] = [];
  readonly recent = new RecentAttempts();

  add(later: AddedTotals): void {
    for (const field of summed) addCounts(this[field], later[field]);
    this.recent.add(later.recent);
  }

  /** Returns the value that replaces `stored`. */
  addedTo(stored: Uint8Array | undefined, now: number): string {
    const sums = decodeTotals(stored);
    for (const field of summed) addCounts(sums[field], this[field]);
    return JSON.stringify({ ...sums, trend: encodeTrend(this.recent.appliedTo(sums.trend, now)) });
  }
}

function addCounts(sums: number[], added: readonly number[]): void {
  for (const [at, count] of added.entries()) sums[at] = (sums[at] ?? 0) + count;
}
