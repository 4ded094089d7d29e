import type { Transaction } from "@d-engine/coordination";
import type { Clock } from "@d-engine/core";
import type { JobAttempt } from "../../api/handler-types.js";
import type { ChildResult, OpenChild } from "../../store/family.js";
import type { OpenWait } from "../../store/outcome.js";
import type { PreparedJob } from "../../store/prepare-job.js";
import type { StoredStep } from "../../store/waits.js";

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
  /** @throws EngineError `LOCK_LOST` if the attempt is over */
  addWrite(write: Write): void;
  /** Takes a report of progress, as JSON. */
  report(json: string): void;
  /** Ends the attempt, and delays the job until one of the waits has ended. */
  park(waits: readonly OpenWait[]): void;
  warn(message: string): void;
}

/** A `StoredStep`, with the revision and the size of its key's value. */
export interface LoadedStep extends StoredStep {
  readonly revision: number;
  readonly bytes: number;
}

/** The children of one step, by their index. */
export interface Children {
  readonly open: Map<number, OpenChild>;
  readonly ended: Map<number, ChildResult>;
}

export interface LoadedSteps {
  /** By `KIND/NAME`. */
  readonly steps: Map<string, LoadedStep>;
  /** By the name of the step. */
  readonly children: Map<string, Children>;
}

/** The children that a step has yet to add, out of `count`. */
export interface NewChildren {
  readonly step: string;
  readonly queue: string;
  readonly count: number;
  readonly jobs: readonly { readonly index: number; readonly job: PreparedJob }[];
}

/** A step that has just returned. */
export interface DoneStep {
  readonly name: string;
  /** When it started. */
  readonly since: number;
  /** Its result. */
  readonly json: string | undefined;
}

/** The stored steps of a running job. Each call retries until it succeeds or the attempt is over. */
export interface StepStore {
  load(): Promise<LoadedSteps>;
  /** Stores the result of a step together with the writes. */
  save(step: DoneStep, write: Write | undefined): Promise<void>;
  /** Reads a sleep or signal again. If `until` has come and it has not ended, it stores that it has. */
  recheck(wait: OpenWait & Pick<StoredStep, "openAt">): Promise<StoredStep | undefined>;
  addChildren(children: NewChildren): Promise<void>;
  /** Resolves to `undefined` while some are unfinished. */
  recheckChildren(step: string): Promise<Children | undefined>;
}
