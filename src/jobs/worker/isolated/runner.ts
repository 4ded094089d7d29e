import { EngineError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { realTime } from "../../../base/timing/real-time.ts";
import { dateMsOf } from "../../../coordination/recipe-ports.ts";
import type { Transaction } from "../../../coordination/transact/transaction.ts";
import { describeError, PermanentFailure } from "../../api/job-errors.ts";
import { currentTrace } from "../../api/trace-context.ts";
import type { EntryWrite } from "../../store/journal-entry.ts";
import { HOOK_MS_MAX, hookTimeout } from "../hook-limit.ts";
import type { Activity, AttemptPort } from "../steps/attempt-port.ts";
import { stepTimeout } from "../steps/perform-step.ts";
import { type Launched, launchProcess, launchThread } from "./launch.ts";
import { LentTransaction } from "./lent-transaction.ts";
import { type PackedError, packError, unpackError } from "./packed-errors.ts";
import { type Message, Peer } from "./peer.ts";
import {
  COMPLETION_WRITE,
  type HandlerEnd,
  type RunnerCalls,
  type WorkerCalls,
} from "./protocol.ts";

export interface RunnerSetup {
  readonly isolation: "thread" | "process";
  /** The path of the runner's entry point. */
  readonly entry: string;
  /** The URL of the handler's file. */
  readonly url: string;
  /** A runner lives in real time, even if the worker's clock is simulated. */
  readonly clock: Clock;
}

export interface RunnerListener {
  onMisuse(jobId: string, message: string): void;
  onContinued: WorkerCalls["resume"];
  /** Called once, when the runner becomes unusable. */
  onEnding(error: unknown): void;
  onExit(): void;
}

/** The time between the abort of a handler's signal and the kill. */
export const KILL_GRACE_MS = 250;
/** A step that has not noticed its timeout this much later is blocking its thread. */
const blockedStepMs = 1_000;
export const LOAD_MS_MAX = 60_000;

/** The worker's end of a thread or child process that runs one job at a time. */
export class Runner {
  /** Rejects if the file provides no handler. */
  readonly loaded: Promise<void>;
  /** Until this time, the handler of a job that it has paused may turn out to be still at work. */
  unconfirmedUntilMs = Number.NEGATIVE_INFINITY;
  /** The entry to store if the runner was ended because a step has blocked it beyond its timeout. */
  timeoutNote: EntryWrite | undefined;
  readonly #setup: RunnerSetup;
  /** By the name of the step. */
  readonly #stepTimers = new Map<string, Timer>();
  readonly #listener: RunnerListener;
  readonly #launched: Launched;
  readonly #peer = new Peer<RunnerCalls>((message) => this.#send(message), this.#calls());
  readonly #transactions = new Map<number, LentTransaction>();
  readonly #onAbort = (): void => this.end(this.#port!.signal.reason);
  /** The attempt that has the number `#attempts`, until it is released. */
  #port: AttemptPort | undefined;
  #attempts = 0;
  #lastTx = 0;
  /** Why the runner is ending or has exited. */
  #end: { readonly error: unknown } | undefined;
  #killTimer: Timer | undefined;

  constructor(setup: RunnerSetup, listener: RunnerListener) {
    this.#setup = setup;
    this.#listener = listener;
    const launch = setup.isolation === "thread" ? launchThread : launchProcess;
    this.#launched = launch(setup.entry, {
      onMessage: (message) => this.#peer.receive(message),
      onExit: (how, uncaught) => this.#onExit(how, uncaught),
    });
    this.loaded = this.#load();
    // The job for which it was started may be gone before the failure.
    this.loaded.catch(() => undefined);
  }

  get isUsable(): boolean {
    return this.#end === undefined;
  }

  /** Runs the handler. Until `release`, an abort of the attempt's signal ends the runner. */
  async run(port: AttemptPort): Promise<HandlerEnd> {
    const { attempt, token, queue, signal, settings, terms, notices, isResumed, isUndoing } = port;
    signal.throwIfAborted();
    this.#port = port;
    signal.addEventListener("abort", this.#onAbort);
    port.onNotice = () => this.#peer.notify("notice", port.notices);
    const [number, trace] = [++this.#attempts, port.inContext(currentTrace)];
    const start = {
      number,
      attempt,
      token,
      queue,
      trace,
      settings,
      terms,
      notices,
      isResumed,
      isUndoing,
    };
    try {
      // Without `await`, this catches only the failure to send.
      return this.#peer.call("run", start);
    } catch (cause) {
      const what = `the job's data cannot be passed to a ${this.#setup.isolation}`;
      const advice = "make the queue's check return plain data";
      throw new PermanentFailure(`${what}: ${describeError(cause).message}; ${advice}`, { cause });
    }
  }

  /** Calls the functions that the handler has given to `job.onComplete`. */
  writeCompletion(tx: Transaction): Promise<void> {
    return this.#write(this.#attempts, COMPLETION_WRITE, tx);
  }

  release(): void {
    this.#port?.signal.removeEventListener("abort", this.#onAbort);
    if (this.#port !== undefined) this.#port.onNotice = undefined;
    this.#port = undefined;
    for (const timer of this.#stepTimers.values()) timer.cancel();
    this.#stepTimers.clear();
  }

  /** Aborts the handler's signal, and kills the runner unless it exits soon. */
  end(reason: unknown): void {
    if (this.#end !== undefined) return;
    this.#end = { error: reason };
    this.#listener.onEnding(reason);
    this.#peer.notify("end", packError(reason));
    this.#killTimer = this.#setup.clock.setTimer(KILL_GRACE_MS, () => {
      this.#launched.kill();
      // A thread that is inside a native call exits only when that returns.
      this.#peer.close(reason);
    });
  }

  async #load(): Promise<void> {
    const { url, clock } = this.#setup;
    const timer = clock.setTimer(LOAD_MS_MAX, () => {
      this.end(new Error(`its import did not finish in ${LOAD_MS_MAX} ms`));
    });
    try {
      await this.#peer.call("load", url);
      if (this.#end !== undefined) throw this.#end.error;
    } catch (cause) {
      this.end(cause);
      const message = `the handler file ${url} cannot be loaded: ${describeError(cause).message}`;
      throw new EngineError("INVALID_REQUEST", message + this.#loaderAdvice(cause), { cause });
    } finally {
      timer.cancel();
    }
  }

  /** Some loaders register themselves only on the main thread. */
  #loaderAdvice(cause: unknown): string {
    const lacksLoader = Object(cause).code === "ERR_UNKNOWN_FILE_EXTENSION";
    if (!lacksLoader || this.#setup.isolation !== "thread") return "";
    return "; if your loader does not work in threads, set isolation to 'process'";
  }

  async #write(attempt: number, write: number, tx: Transaction): Promise<void> {
    const [number, lent] = [++this.#lastTx, new LentTransaction(tx)];
    this.#transactions.set(number, lent);
    const timer = this.#setup.clock.setTimer(HOOK_MS_MAX, () =>
      this.end(hookTimeout("onComplete")),
    );
    try {
      lent.apply(await this.#peer.call("write", attempt, write, number));
    } finally {
      timer.cancel();
      this.#transactions.delete(number);
    }
  }

  #calls(): WorkerCalls {
    return {
      steps: (attempt, method, args) => {
        const { steps } = this.#portOf(attempt);
        return Reflect.apply(steps[method], steps, args);
      },
      save: async (attempt, step, write) => {
        const port = this.#portOf(attempt);
        const call = (tx: Transaction) => this.#write(attempt, write!, tx);
        await port.steps.save(step, write === undefined ? write : call);
        return port.attempt.attemptsMax;
      },
      read: (tx, changes, method, args) => {
        const lent = this.#transactions.get(tx);
        if (lent === undefined) throw new EngineError("INVALID_REQUEST", "the transaction is over");
        return lent.read(changes, method, args);
      },
      progress: (attempt, json) => {
        if (attempt === this.#attempts) this.#port?.report(json);
      },
      observe: (attempt, activity) => {
        const unpacked = "error" in activity && {
          error: unpackError(activity.error as PackedError),
        };
        if (attempt !== this.#attempts || this.#port === undefined) return;
        this.#watchTimeout(activity);
        this.#port.observe({ ...activity, ...unpacked });
      },
      describe: async (attempt) => this.#portOf(attempt).attempt,
      resume: (run, earlyPause) => this.#listener.onContinued(run, earlyPause),
      warn: (jobId, message) => this.#listener.onMisuse(jobId, message),
      crashed: (error) => this.end(this.#crashOf(unpackError(error))),
    };
  }

  /** A timer in the runner cannot fire while a step computes, so the worker keeps one too. */
  #watchTimeout(activity: Activity): void {
    if (!("name" in activity) || activity.name === undefined) return;
    const { name } = activity;
    this.#stepTimers.get(name)?.cancel();
    this.#stepTimers.delete(name);
    if (activity.kind !== "started" || activity.timeout === undefined) return;
    const { ms, note } = activity.timeout;
    const timer = this.#setup.clock.setTimer(ms + blockedStepMs, () => {
      if (this.isUsable) this.timeoutNote = note;
      this.end(stepTimeout(name, ms));
    });
    this.#stepTimers.set(name, timer);
  }

  #portOf(attempt: number): AttemptPort {
    if (attempt === this.#attempts && this.#port !== undefined) return this.#port;
    throw new EngineError("LOCK_LOST", "the attempt is over, so its steps are refused");
  }

  #send(message: Message): void {
    const clock = this.#port?.clock;
    const dateShiftMs = clock === undefined ? 0 : dateMsOf(clock) - realTime.wallMs();
    this.#launched.send({ message, dateShiftMs });
  }

  #onExit(how: string, uncaught: { readonly error: unknown } | undefined): void {
    const what = `the handler's ${this.#setup.isolation} ${how}`;
    this.end(uncaught ? this.#crashOf(uncaught.error) : new Error(what));
    this.#killTimer?.cancel();
    this.#peer.close(this.#end!.error);
    this.#listener.onExit();
  }

  #crashOf(cause: unknown): Error {
    const what = `the handler's ${this.#setup.isolation} crashed`;
    return new Error(`${what}: ${describeError(cause).message}`, { cause });
  }
}
