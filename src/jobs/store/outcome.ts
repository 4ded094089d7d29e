import type { JobError } from "../api/job-types.ts";
import { LEAN_CHARS_MAX } from "../core/reserve.ts";
import type { JobRecord, StoredWait } from "./job-record.ts";
import type { EntryWrite } from "./journal-entry.ts";
import { UNDO_ATTEMPTS } from "./undoing.ts";

/** A wait that a handler has reached, and that has not ended. */
export interface OpenWait extends Pick<StoredWait, "name" | "why" | "isJoined"> {
  readonly kind: "sleep" | "signal" | "message" | "children" | "backoff";
  /** When the handler first reached the wait. */
  readonly since: number | undefined;
  /** The deadline, or `NEVER`. */
  readonly until: number;
}

/** Released programs and processes know only some kinds, so the others are stored with a flag. */
export function storedWait({ kind, name, why, isJoined }: OpenWait): StoredWait {
  if (kind === "message") return { kind: "signal", name, isMessage: true };
  if (kind === "backoff") return { kind: "sleep", name, why, isBackoff: true };
  return { kind, name, why, isJoined };
}

/** The end of a run whose handler is abandoned. Without waits, the job is handed back. */
export interface Pause {
  readonly waits: readonly OpenWait[];
  /** The last entries of the run's journal. */
  readonly entries: readonly EntryWrite[];
  /** The number of messages that the run has seen, and whether it has seen a graceful cancellation. */
  readonly messages: number;
  readonly knowsCancellation: boolean;
  /** For how long the handler may turn out to have been busy with other work. */
  readonly unconfirmedMs: number;
  /** Whether `job.signal` must not abort. */
  readonly keepsSignal: boolean;
}

/** Returns the pause that stores these entries, and returns the job to the queue at once. */
export function handBack(entries: readonly EntryWrite[]): Pause {
  const seen = { messages: 0, knowsCancellation: false };
  return { waits: [], entries, ...seen, unconfirmedMs: 0, keepsSignal: false };
}

/** How an attempt has ended. `lastSpan` is set if the run was traced. */
export type Outcome = { readonly lastSpan?: string } & (
  | { readonly kind: "completed"; readonly result: string | undefined; readonly isDropped?: true }
  | {
      readonly kind: "failed";
      readonly error: JobError;
      readonly isPermanent: boolean;
      /** Replaces the job's backoff. */
      readonly delayMs?: number | undefined;
      /** The step whose stored failure is the cause. */
      readonly step?: string | undefined;
      readonly failedStepSince?: number | undefined;
    }
  | { readonly kind: "crashed"; readonly error: JobError }
  /** The job is handed back without counting the attempt, and so are the rate `permits` that it did not use. */
  | { readonly kind: "released"; readonly permits?: readonly string[] }
  /** Like `released`, for a job that its group's rate keeps from starting before `runAt`. */
  | { readonly kind: "throttled"; readonly runAt: number; readonly permits: readonly string[] }
  /** The handler has thrown `RetryLater`. */
  | { readonly kind: "postponed"; readonly runAt: number; readonly pausesQueue: boolean }
  /** The error of a graceful cancellation has left the handler. */
  | { readonly kind: "canceled" }
  /** No undo is owed anymore. */
  | { readonly kind: "undone" }
  | { readonly kind: "parked"; readonly pause: Pause }
);

export function usesAttempt(outcome: Outcome): boolean {
  return outcome.kind === "completed" || outcome.kind === "failed" || outcome.kind === "crashed";
}

/** Whether the outcome is a failure after which the handler, or the current undo, has no attempt left. */
export function usesLastAttempt(outcome: Outcome, record: JobRecord): boolean {
  if (outcome.kind !== "failed" && outcome.kind !== "crashed") return false;
  if (outcome.kind === "failed" && outcome.isPermanent) return true;
  const { attempts, attemptsMax, undo } = record;
  if (undo?.state === "running") return (undo.failures ?? 0) + 1 >= UNDO_ATTEMPTS;
  return attempts + 1 >= attemptsMax;
}

/** Whether the outcome of an active job's attempt makes the job `failed`. */
export function isFinalFailure(outcome: Outcome, record: JobRecord): boolean {
  if (outcome.kind === "undone") return !record.undo!.isCanceled;
  return record.undo?.state !== "declared" && usesLastAttempt(outcome, record);
}

/** Returns the outcome without what a full store has no room for. */
export function leanOutcome(outcome: Outcome): Outcome {
  if (outcome.kind === "completed") {
    const fits = (outcome.result?.length ?? 0) <= LEAN_CHARS_MAX;
    return fits ? outcome : { kind: "completed", result: undefined, isDropped: true };
  }
  if (outcome.kind !== "failed" && outcome.kind !== "crashed") return outcome;
  const { name, message, step, stepAttempt = 1 } = outcome.error;
  const start = message.length > LEAN_CHARS_MAX ? `${message.slice(0, LEAN_CHARS_MAX)}…` : message;
  const place = step !== undefined &&
    start.length + step.length <= LEAN_CHARS_MAX && { step, stepAttempt };
  return { ...outcome, error: { name, message: start, ...place } };
}
