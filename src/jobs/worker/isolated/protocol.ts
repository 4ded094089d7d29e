/*
 * The calls between a worker and a runner, which is a thread or child process with a handler file.
 * The runner runs `runHandler` itself, so steps and waits behave as they do inline. Attempts, writes
 * and transactions have numbers, because a handler may still make calls after its attempt is over.
 */
import type { MessagePort } from "node:worker_threads";
import type { JobAttempt } from "../../api/handler-types.ts";
import type { TraceCarrier } from "../../api/trace-context.ts";
import type { EarlyPause } from "../../store/job-record.ts";
import type { Pause } from "../../store/outcome.ts";
import type { PausedRun } from "../pause-monitor.ts";
import type {
  Activity,
  DoneStep,
  Notices,
  RunTerms,
  StepSettings,
  StepStore,
} from "../steps/attempt-port.ts";
import type { PackedError } from "./packed-errors.ts";
import type { Message } from "./peer.ts";

/** The calls from a worker to a runner. */
export interface RunnerCalls {
  load(url: string): Promise<void>;
  /** Rejects with what the handler throws. */
  run(start: AttemptStart): Promise<HandlerEnd>;
  /** Calls a `Write` of the handler, and returns the changes that no read has carried. */
  write(attempt: number, write: number, tx: number): Promise<TxChange[]>;
  notice(notices: Notices): void;
  /** Aborts the handler's signal, and exits once the handler has ended. */
  end(reason: PackedError): void;
}

/** The calls from a runner to its worker. */
export interface WorkerCalls {
  steps(attempt: number, method: PlainStepCall, args: unknown[]): Promise<unknown>;
  /** Resolves to the job's `attemptsMax`, which the step may have raised. */
  save(attempt: number, step: DoneStep, write: number | undefined): Promise<number>;
  /** Applies the changes, and then reads. */
  read(tx: number, changes: TxChange[], method: TxRead, args: unknown[]): Promise<unknown>;
  progress(attempt: number, json: string): void;
  /** The `error` of an activity is a `PackedError`. */
  observe(attempt: number, activity: Activity): void;
  /** Returns the attempt again. The handler can change only the runner's copy of its data. */
  describe(attempt: number): Promise<JobAttempt<unknown>>;
  resume(run: PausedRun, earlyPause: EarlyPause): void;
  warn(jobId: string, message: string): void;
  /** Reports the uncaught exception that is about to end a process. */
  crashed(error: PackedError): void;
}

export type PlainStepCall = Exclude<keyof StepStore, "save">;
export type TxRead = "get" | "getString" | "range" | "scanPrefix";

/** A call of a `Transaction` method that returns nothing. */
export interface TxChange {
  readonly method: "put" | "delete" | "deleteRange";
  readonly args: unknown[];
}

/** The number of the write that calls all functions given to `job.onComplete`. */
export const COMPLETION_WRITE = 0;

export interface AttemptStart {
  readonly number: number;
  readonly attempt: JobAttempt<unknown>;
  readonly token: number;
  readonly queue: string;
  readonly trace: TraceCarrier | undefined;
  readonly settings: StepSettings;
  readonly isResumed: boolean;
  readonly isUndoing: boolean;
  readonly terms: RunTerms;
  readonly notices: Notices;
}

export type HandlerEnd =
  | { readonly kind: "returned"; readonly json: string | undefined; readonly hasWrites: boolean }
  | { readonly kind: "parked"; readonly pause: Pause };

export interface ToRunner {
  readonly message: Message;
  /** How far the worker's date is ahead of the real one. */
  readonly dateShiftMs: number;
}

/** The field's name sets it apart from what the handler's own code passes to `process.send`. */
export interface ToWorker {
  readonly dEngineMessage: Message;
}

/** The `workerData` of a thread. */
export interface ThreadData {
  readonly port: MessagePort;
  /** Counts the messages that the thread has sent and the worker has not received. */
  readonly unread: Int32Array;
}

/** In a child process, the pipe that nothing writes to and that closes when the parent dies. */
export const LIFELINE_FD = 4;

/** The `code` of the error for a file that exports no handler. */
export const NO_HANDLER = "ERR_NO_JOB_HANDLER";
