import type { AnyQueueStatus, InspectedState, JobKind, JobRow } from "../queue-types.ts";
import { count } from "./format.ts";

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

/** Names a job's state as the lists do. It stays `delayed` if the job does not show which kind it is. */
export function stateName({ state, reason, waitingFor }: JobRow): string {
  const isBackoff = reason?.kind === "backoff" || waitingFor?.some((wait) => wait.isBackoff);
  const isKnown = isBackoff || waitingFor !== undefined || reason?.kind === "scheduled";
  return state === "delayed" && isKnown
    ? kindName({ state, only: isBackoff ? "backoff" : "planned" })
    : state;
}

export function mayHaveFailures({
  counts,
  backingOff = 0,
  isBackingOffPartial,
}: AnyQueueStatus): boolean {
  return counts.failed + backingOff > 0 || isBackingOffPartial === true;
}
