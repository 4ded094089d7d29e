import type { Stamped } from "../journal.ts";
import type { QueueName } from "./script.ts";

/** One run of a handler. */
export interface OfRun {
  readonly id: string;
  readonly token: number;
}

/** The key `JOB:OPERATION` names an operation in the journal and in the store. */
export interface OfOperation extends OfRun {
  readonly key: string;
}

export type HandlerEvent =
  | (OfRun & {
      readonly kind: "started";
      readonly queue: QueueName;
      readonly name: string;
      readonly attempt: number;
      readonly isIsolated: boolean;
    })
  | (OfRun & { readonly kind: "threw"; readonly backoffMs: number })
  | (OfRun & { readonly kind: "postponed"; readonly delayMs: number; readonly pauseQueue: boolean })
  /** A cue waits for the death of the worker with this id. */
  | (OfRun & { readonly kind: "cued"; readonly worker: number })
  /** `dueInMs` is the time before which the operation must not end without a value. */
  | (OfOperation & { readonly kind: "reached"; readonly dueInMs: number | undefined })
  /** The function of a step was called. */
  | (OfOperation & { readonly kind: "ran" })
  | (OfOperation & {
      readonly kind: "got";
      readonly operation: "step" | "sleep" | "wait" | "race" | "children";
      /** A label. For children it has a `+` for each result and a `-` for each failure. */
      readonly value: string | null;
    });

/** A call has the outcome `unknown` if it has rejected, or its process has died. */
export type CallerEvent =
  | {
      readonly kind: "added";
      readonly name: string;
      readonly id: string;
      /** Set if the call has added a new job with `debounceMs`. */
      readonly notBeforeMs?: number;
      /** The later adds of its burst. One of them may replace its data in the same transaction. */
      readonly followedBy?: readonly string[];
    }
  | {
      readonly kind: "sent";
      readonly id: string;
      readonly key: string;
      readonly value: string;
      readonly inTransaction: boolean;
      readonly mayTimeOut: boolean;
      readonly outcome: boolean | "unknown";
    }
  | { readonly kind: "canceling"; readonly id: string }
  /** Delays may have been cut short from `fromMs` until this entry, or later if it is not known. */
  | {
      readonly kind: "hurried";
      readonly queue: QueueName;
      readonly fromMs: number;
      readonly isKnown: boolean;
    }
  | { readonly kind: "followed"; readonly id: string; readonly reports: number }
  | { readonly kind: "struck"; readonly fault: string; readonly worker: number };

export type FeatureEvent =
  | HandlerEvent
  | CallerEvent
  | { readonly kind: "reported"; readonly code: string; readonly message: string }
  | { readonly kind: "violation"; readonly rule: Rule; readonly message: string };

export type FeatureEntry = Stamped<FeatureEvent>;
export type EntryOf<Kind> = FeatureEntry & { readonly kind: Kind };

export const RULES = {
  step: "a stored step never runs again",
  value: "a step or wait returns the same value in every run",
  writes: "writes commit exactly once, with their step, signal, completion or failure",
  signal: "a wait returns the signal whose send resolved to true, and no other",
  delay: "no sleep, timeout, backoff, pause or debounce ends early",
  attempts: "a wait or RetryLater uses no attempt",
  child: "each child is added once, and results come in order",
  orphan: "no child outlives its parent",
  newest: "the newest data of a dedupe key gets a run",
  exclusive: "two jobs of a dedupe key never hold a claim together",
  progress: "a follower sees progress in order, and the last report",
  batch: "a batch has at most its size",
  result: "a job completes once, with its own data and result",
  ends: "every job ends",
  errors: "workers report only errors that the plan or a fault explains",
} as const;
export type Rule = keyof typeof RULES;
export type Finding = readonly [rule: Rule, message: string];

export function keyOf(id: string, operation: string): string {
  return `${id}:${operation}`;
}
