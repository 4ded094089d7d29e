import type { AnyQueueStatus, InspectedState, JobKind, JobRow } from "../src/queue-types.js";
import { count } from "./format.js";

/** Returns the lists that the pages make of a state. */
export function kindsIn(state: InspectedState): JobKind[] {
  return state === "delayed"
    ? [
        { state, only: "backoff" },
        { state, only: "planned" },
      ]
    : [{ state }];
}

export function kindName({ state, only }: JobKind): string {
  if (only === undefined) return state;
  return only === "backoff" ? "backing off" : "sleeping";
}

export function kindCount(
  { counts, backingOff = 0 }: AnyQueueStatus,
  { state, only }: JobKind,
): number {
  if (only === undefined) return counts[state] ?? 0;
  return only === "backoff" ? backingOff : counts.delayed - backingOff;
}

/** Among very many delayed jobs, the split is known only as a bound. */
export function kindCountText(status: AnyQueueStatus, kind: JobKind): string {
  const text = count(kindCount(status, kind));
  if (kind.only === undefined || !status.isBackingOffPartial) return text;
  return kind.only === "backoff" ? `${text}+` : `≤ ${text}`;
}

/** Returns a job's state, unless it is known to be backing off. */
export function stateName({ state, reason, waitingFor }: JobRow): string {
  const isBackoff = reason?.kind === "backoff" || waitingFor?.some((wait) => wait.isBackoff);
  return state === "delayed" && isBackoff ? "backing off" : state;
}

export function mayHaveFailures({
  counts,
  backingOff = 0,
  isBackingOffPartial,
}: AnyQueueStatus): boolean {
  return counts.failed + backingOff > 0 || isBackingOffPartial === true;
}
