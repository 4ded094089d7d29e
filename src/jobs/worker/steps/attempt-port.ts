import type { Clock } from "../../../base/ports/clock.ts";
import type { Transaction } from "../../../coordination/transact/transaction.ts";
import type { JobAttempt } from "../../api/handler-types.ts";
import type { WorkOptions } from "../../api/worker-types.ts";
import type { NewChildren } from "../../store/add-children.ts";
import type { EarlyPause, JobRecord } from "../../store/job-record.ts";
import type { EntryWrite } from "../../store/journal-entry.ts";
import type { OpenWait, Pause } from "../../store/outcome.ts";
import type { Children, LoadedJournal, LoadedStep } from "../../store/read-journal.ts";

/** Code whose signal has aborted is waited for this long, before anything that must follow it. */
export const STOP_GRACE_MS = 5_000;

export type Write = (tx: Transaction) => unknown;

/** All that a handler's `job` needs from its worker. Apart from writes, it passes only plain data. */
export interface AttemptPort<Data = unknown> {
  readonly attempt: JobAttempt<Data>;
  readonly token: number;
  /** The name of the job's queue. */
  readonly queue: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Whether the attempt has its outcome, which the handler can no longer change. */
  readonly isOver: boolean;
  readonly steps: StepStore;
  readonly settings: StepSettings;
  /** Whether the job has paused, or has failed with steps stored. */
  readonly isResumed: boolean;
  /** Whether the attempt is to undo the steps of the job. */
  readonly isUndoing: boolean;
  readonly terms: RunTerms;
  readonly notices: Notices;
  /** Called when `notices` has changed. */
  onNotice: (() => void) | undefined;
  /** Calls `start` in a new async context, which has the job's trace and nothing from other jobs. */
  inContext<T>(start: () => T): T;
  /** Cheaper than asking `signal`, which is made on first use. */
  throwIfAborted(): void;
  /** @throws EngineError `LOCK_LOST` if the attempt is over */
  addWrite(write: Write): void;
  /** Takes a report of progress, as JSON. */
  report(json: string): void;
  /** Reports what the handler is doing, in order with the calls of `steps`. */
  observe(activity: Activity): void;
  /** Called when the handler has succeeded, and only its journal remains to be stored. */
  onReturned?(): void;
  /** Ends the attempt, and delays the job until one of the waits has ended. */
  park(pause: Pause): void;
  /** Gives `attempt` a new copy of the job's data, which the handler may have changed. */
  resetData(): Promise<void> | void;
  /** Wakes the job that `park` has delayed. */
  resume(earlyPause: EarlyPause): void;
  warn(message: string): void;
}

/** An event in a run of a handler. */
export type Activity =
  /** A step's function is called. `isTraced` says that the handler's thread has made a span for it. */
  | {
      readonly kind: "started";
      readonly name: string;
      readonly attempt: number;
      readonly isTraced: boolean;
      /** `note` is for the worker to store if the step blocks its thread beyond its timeout. */
      readonly timeout: { readonly ms: number; readonly note: EntryWrite | undefined } | undefined;
    }
  /** A step has reached its timeout, and its function gets some time to stop. */
  | { readonly kind: "timedOut"; readonly name: string }
  | { readonly kind: "returned"; readonly name: string; readonly attempt: number }
  | { readonly kind: "threw"; readonly name: string; readonly error: unknown }
  /** An attempt of a step with `attempts` has failed, and another will follow. */
  | ({ readonly kind: "retrying" } & StepFailure)
  /** The handler is ending with the error of this step, or of none. `attempt` is set if the step counts its own. */
  | {
      readonly kind: "blamed";
      readonly name: string | undefined;
      readonly attempt?: number | undefined;
      /** Replaces the job's backoff. */
      readonly delayMs?: number | undefined;
    }
  /** The handler is only waiting for a step's next attempt, which does not count toward the job's timeout. */
  | { readonly kind: "backingOff" }
  /** The handler has read `job.attempt` or `job.attemptsMax` for the first time. */
  | { readonly kind: "read"; readonly field: "attempt" | "attemptsMax" }
  | Emission
  /** The handler has moved past the values that it emitted outside of steps. */
  | { readonly kind: "settled" };

export interface StepFailure {
  readonly step: string;
  readonly attempt: number;
  readonly attemptsMax: number;
  readonly error: unknown;
}

/** A call of `emit`. It has neither `step` nor `place` if its origin is unknown. */
export interface Emission {
  readonly kind: "emitted";
  readonly json: string;
  readonly step?: string;
  /** Set in place of a value that cannot be stored. */
  readonly isInvalid?: true;
  /** Set for the value with which one run exceeds the limit. No more follow. */
  readonly isExcess?: true;
  /** Outside of steps: the outcome before it, whether that is new, and the number of values since. */
  readonly place?: { readonly after: string; readonly isFresh: boolean; readonly index: number };
}

export type StepSettings = {
  readonly [Name in "stepDefaults" | "checkReplay" | "errors"]:
    | WorkOptions<never>[Name]
    | undefined;
};

/** The parts of a job's record that its steps depend on. */
export interface RunTerms
  extends Pick<JobRecord, "backoff" | "timeoutMs" | "wokenAt" | "isRechecked" | "earlyPause"> {
  /** Differs between the jobs that have had the same id. */
  readonly incarnation: string;
  readonly stepsMax: number;
  /** The number of attempts that the current undo has used. */
  readonly undoFailures: number;
}

/** The facts that may change while a handler runs. */
export interface Notices {
  /** Whether the worker is closing. */
  readonly isClosing: boolean;
  /** Whether the job has been canceled gracefully since it was claimed. */
  readonly isCanceling: boolean;
}

/** A step that has just returned. */
export interface DoneStep {
  /** `KIND/NAME`. */
  readonly key: string;
  readonly name: string;
  /** Its `StoredStep`, as JSON. */
  readonly value: string;
  /** Whether it gives the job its failed attempts back. */
  readonly isProgress: boolean;
}

/** The open waits of a run, by name. */
export interface NewsRequest {
  readonly signals: readonly string[];
  /** The waits for signals whose deadline has passed. */
  readonly timeouts: readonly OpenWait[];
  readonly children: readonly string[];
  readonly messagesFrom: number | undefined;
}

/** The waits that have ended, by name, and the new messages. */
export interface News {
  readonly signals: Map<string, LoadedStep>;
  readonly children: Map<string, Children>;
  readonly messages: readonly LoadedStep[];
}

/** The journal of a running job. Each call retries until it succeeds or the attempt is over. */
export interface StepStore {
  load(): Promise<LoadedJournal>;
  /** Stores the result of a step together with the writes. */
  save(step: DoneStep, write: Write | undefined): Promise<void>;
  /** Stores entries, in order. The first `UndoEntry` also marks the job's record. */
  write(entries: readonly EntryWrite[]): Promise<void>;
  /** Stores the timeouts of the signals that have not come, and then reads. */
  check(request: NewsRequest): Promise<News>;
  /** Resolves to the number of children for which their queue had no room. */
  addChildren(children: NewChildren): Promise<number>;
  readChildren(step: string): Promise<Children | undefined>;
  /** Cancels the unfinished children of a step gracefully. */
  cancelChildren(step: string): Promise<void>;
  pauseQueue(until: number): Promise<void>;
}
