import { EngineError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { LazySignal } from "../../../../coordination/internal/lazy-signal.ts";
import type { JobAttempt, JobHandler } from "../../../api/handler-types.ts";
import type { JobContexts } from "../../../api/trace-context.ts";
import type { EarlyPause } from "../../../store/job-record.ts";
import type { Pause } from "../../../store/outcome.ts";
import { resultJson } from "../../result-json.ts";
import type {
  Activity,
  AttemptPort,
  DoneStep,
  Notices,
  RunTerms,
  StepSettings,
  StepStore,
  Write,
} from "../../steps/attempt-port.ts";
import { pausedError } from "../../steps/call.ts";
import { runHandler } from "../../steps/run-handler.ts";
import { packError } from "../packed-errors.ts";
import type { Peer } from "../peer.ts";
import {
  type AttemptStart,
  COMPLETION_WRITE,
  type HandlerEnd,
  type PlainStepCall,
  type TxChange,
  type WorkerCalls,
} from "../protocol.ts";
import { ProgressSender } from "./progress-sender.ts";
import { RemoteTransaction } from "./remote-transaction.ts";

/** The state that all attempts in a runner share. */
export interface RunnerPorts {
  readonly peer: Peer<WorkerCalls>;
  /** Shows the worker's date. */
  readonly clock: Clock;
  readonly isBacklogged: () => boolean;
  readonly contexts: JobContexts;
}

/** Stands in for the worker's `RunningJob` inside a runner. */
export class RemoteAttempt implements AttemptPort {
  attempt: JobAttempt<unknown>;
  readonly token: number;
  readonly queue: string;
  readonly clock: Clock;
  readonly steps: StepStore;
  readonly settings: StepSettings;
  readonly isResumed: boolean;
  readonly isUndoing: boolean;
  readonly terms: RunTerms;
  readonly inContext: AttemptPort["inContext"];
  notices: Notices;
  onNotice: (() => void) | undefined;
  isOver = false;
  readonly #number: number;
  readonly #peer: Peer<WorkerCalls>;
  readonly #signal = new LazySignal();
  readonly #progress: ProgressSender;
  readonly #completion: Write[] = [];
  /** The functions that the worker may call, by the number of the write. */
  readonly #writes = new Map<number, readonly Write[]>([[COMPLETION_WRITE, this.#completion]]);
  #lastWrite = COMPLETION_WRITE;
  #onParked: ((end: HandlerEnd) => void) | undefined;

  constructor(start: AttemptStart, { peer, clock, isBacklogged, contexts }: RunnerPorts) {
    this.attempt = start.attempt;
    this.token = start.token;
    this.queue = start.queue;
    this.settings = start.settings;
    this.isResumed = start.isResumed;
    this.isUndoing = start.isUndoing;
    this.terms = start.terms;
    this.notices = start.notices;
    this.inContext = (run) => contexts(start.trace, run);
    this.clock = clock;
    this.#number = start.number;
    this.#peer = peer;
    this.#progress = new ProgressSender(clock, isBacklogged, (json) => {
      peer.notify("progress", start.number, json);
    });
    const call = (method: PlainStepCall, ...args: unknown[]) =>
      peer.call("steps", start.number, method, args) as Promise<never>;
    this.steps = {
      load: () => call("load"),
      save: (step, write) => this.#save(step, write),
      write: (entries) => call("write", entries),
      check: (request) => call("check", request),
      addChildren: (children) => call("addChildren", children),
      readChildren: (step) => call("readChildren", step),
      cancelChildren: (step) => call("cancelChildren", step),
      pauseQueue: (until) => call("pauseQueue", until),
    };
  }

  get signal(): AbortSignal {
    return this.#signal.signal;
  }

  async run(handler: JobHandler<unknown, unknown>): Promise<HandlerEnd> {
    try {
      return await new Promise<HandlerEnd>((resolve, reject) => {
        this.#onParked = resolve;
        this.#callHandler(handler).then(resolve, reject);
      });
    } finally {
      this.isOver = true;
      this.#progress.flush();
    }
  }

  /** See `RunnerCalls.write`. */
  async write(attempt: number, write: number, tx: number): Promise<TxChange[]> {
    const writes = attempt === this.#number ? this.#writes.get(write) : undefined;
    if (writes === undefined) throw new EngineError("LOCK_LOST", "the attempt is over");
    return await RemoteTransaction.run(writes, (...read) => this.#peer.call("read", tx, ...read));
  }

  abort(reason: unknown): void {
    if (this.isOver) return;
    // The handler may not yield again before it is killed.
    this.#progress.flush();
    this.#signal.abort(() => reason);
  }

  throwIfAborted(): void {
    this.#signal.throwIfAborted();
  }

  addWrite(write: Write): void {
    if (!this.isOver) return void this.#completion.push(write);
    const message = `the attempt at job ${JSON.stringify(this.attempt.id)} is over, so its writes are refused`;
    throw new EngineError("LOCK_LOST", message);
  }

  report(json: string): void {
    if (!this.isOver) this.#progress.report(json);
  }

  observe(activity: Activity): void {
    const packed = "error" in activity && { error: packError(activity.error) };
    if (!this.isOver) this.#peer.notify("observe", this.#number, { ...activity, ...packed });
  }

  park(pause: Pause): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#onParked?.({ kind: "parked", pause });
    if (!pause.keepsSignal) this.#signal.abort(pausedError);
  }

  async resetData(): Promise<void> {
    this.attempt = await this.#peer.call("describe", this.#number);
  }

  resume(earlyPause: EarlyPause): void {
    this.#signal.abort(pausedError);
    this.#peer.notify("resume", { id: this.attempt.id, token: this.token }, earlyPause);
  }

  warn(message: string): void {
    this.#peer.notify("warn", this.attempt.id, message);
  }

  async #callHandler(handler: JobHandler<unknown, unknown>): Promise<HandlerEnd> {
    const json = resultJson(await runHandler(this, handler), this);
    this.isOver = true;
    return { kind: "returned", json, hasWrites: this.#completion.length > 0 };
  }

  async #save(step: DoneStep, write: Write | undefined): Promise<void> {
    const number = ++this.#lastWrite;
    if (write !== undefined) this.#writes.set(number, [write]);
    try {
      const attemptsMax = await this.#peer.call("save", this.#number, step, write && number);
      this.attempt = { ...this.attempt, attemptsMax };
    } finally {
      this.#writes.delete(number);
    }
  }
}
