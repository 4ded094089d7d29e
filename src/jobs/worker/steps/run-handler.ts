import type { Timer } from "../../../base/ports/clock.ts";
import { checkNoOptions } from "../../../client/api/arguments/no-options.ts";
import { Task } from "../../../coordination/internal/task.ts";
import {
  checkChild,
  checkChildren,
  checkOnComplete,
  checkSleep,
  checkSleepUntil,
  checkWaitOptions,
  isChildJob,
} from "../../api/argument-checks.ts";
import type { Job, JobHandler, WaitForOptions } from "../../api/handler-types.ts";
import { describeError } from "../../api/job-errors.ts";
import { NEVER } from "../../store/job-record.ts";
import type { CallKind, JournalEntry } from "../../store/journal-entry.ts";
import { storableJson } from "../../store/prepare-job.ts";
import type { AttemptPort, Write } from "./attempt-port.ts";
import type { Call, Ended } from "./call.ts";
import { reachChildren } from "./children.ts";
import { Emitter } from "./emitter.ts";
import { HandlerRun, type RunMemory, type RunSetup } from "./handler-run.ts";
import type { StepArguments } from "./perform-step.ts";
import { reachStep } from "./run-step.ts";
import { idempotencyKeyOf } from "./step-context.ts";
import { reachWait } from "./wait-calls.ts";
import type { StepAttempt } from "./working-steps.ts";

const progressBytesMax = 4_096;
const silentMsMax = 10_000;
const silenceWarning =
  `its handler has started again, but has reached no step in ${silentMsMax} ms; if it waits for a pool, ` +
  "a limiter or a lock, take that inside a step's function, because a job that pauses never gives it back";

/** Calls a handler with its `job`, and resolves to its result. It never settles once the job is paused. */
export function runHandler<Data>(
  port: AttemptPort<Data>,
  handler: JobHandler<Data, unknown>,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    new Invocation(port, handler, { resolve, reject }, undefined).start();
  });
}

interface Settle {
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

/** One call of the handler. Most jobs have no steps, so its `HandlerRun` is made on first use. */
class Invocation<Data> implements RunSetup {
  readonly port: AttemptPort<Data>;
  readonly task = new Task();
  readonly memory: RunMemory | undefined;
  readonly startedMs: number;
  readonly #settle: Settle;
  isStarting = true;
  knowsLimit = false;
  #knowsAttempt = false;
  emitter: Emitter | undefined;
  readonly #handler: JobHandler<Data, unknown>;
  #run: HandlerRun | undefined;
  #silence: Timer | undefined;
  #isReplaced = false;
  #hasSkippedProgress = false;

  constructor(
    port: AttemptPort<Data>,
    handler: JobHandler<Data, unknown>,
    settle: Settle,
    memory: RunMemory | undefined,
  ) {
    this.port = port;
    this.#handler = handler;
    this.#settle = settle;
    this.memory = memory;
    this.startedMs = port.clock.nowMs();
  }

  start(): void {
    const { port, task } = this;
    if (port.settings.checkReplay || port.isUndoing) this.#run = new HandlerRun(this);
    // A pool whose permits have stayed with abandoned handlers would stop the queue without a trace.
    if (port.isResumed)
      this.#silence = port.clock.setTimer(silentMsMax, () => port.warn(silenceWarning));
    const work = (this.#handler as (job: Job<Data>) => unknown).bind(undefined, jobOf(this));
    port
      .inContext(() => task.start(work))
      .then(
        (value) => {
          this.#silence?.cancel();
          if (this.#run === undefined) this.#settle.resolve(value);
          else this.#run.end({ value });
          task.end();
        },
        (error: unknown) => {
          this.#silence?.cancel();
          if (this.#run === undefined) this.#settle.reject(error);
          else this.#run.end({ error });
          task.end();
        },
      );
    this.isStarting = false;
  }

  /** Returns a field of the job, and notes that the handler may act on it. */
  read(field: "attempt" | "attemptsMax"): number {
    const isKnown = field === "attempt" ? this.#knowsAttempt : this.knowsLimit;
    if (field === "attempt") this.#knowsAttempt = true;
    else this.knowsLimit = true;
    if (!isKnown) this.port.observe({ kind: "read", field });
    return this.port.attempt[field];
  }

  restart(memory: RunMemory): void {
    this.#isReplaced = true;
    new Invocation(this.port, this.#handler, this.#settle, memory).start();
  }

  begin<Entry extends JournalEntry, Given>(
    kind: CallKind & Entry["kind"],
    name: string,
    reach: (run: HandlerRun, call: Call<Entry>, given: Given) => Promise<void> | void,
    given: Given,
  ): Promise<never> {
    this.#silence?.cancel();
    this.#run ??= new HandlerRun(this);
    const run = this.#run;
    return run.begin(
      kind,
      name,
      (call) => reach(run, call as Call<Entry>, given),
      kind === "step" ? (given as StepArguments).options : undefined,
    );
  }

  emit(value: unknown, step?: StepAttempt): void {
    this.emitter ??= new Emitter(this.port);
    this.emitter.emit(value, this.#run, step);
  }

  /** Never throws, because it often runs in an event listener. */
  report(value: unknown): void {
    let json: string;
    try {
      json = storableJson(value ?? null, "the value", progressBytesMax);
    } catch (error) {
      if (!this.#hasSkippedProgress)
        this.port.warn(`job.progress has skipped a report: ${describeError(error).message}`);
      this.#hasSkippedProgress = true;
      return;
    }
    this.port.report(json);
  }

  addWrite(write: Write): void {
    // A replay skips a stored step, and with it this call, so the writes must commit with the step.
    const step = this.#run?.working.current();
    if (step !== undefined) {
      step.writes ??= [];
      return void step.writes.push(write);
    }
    this.port.addWrite((tx) => this.#isReplaced || write(tx));
  }

  finish(outcome: Ended): void {
    if ("error" in outcome) this.#settle.reject(outcome.error);
    else this.#settle.resolve(outcome.value);
  }
}

const portOf = Symbol("port");

/** All jobs share this getter. One in an object literal would keep each run alive until a full collection. */
const lazySignal = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [portOf]: AttemptPort }) {
    return this[portOf].signal;
  },
};

const lazyKey = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [portOf]: AttemptPort }) {
    return idempotencyKeyOf(this[portOf], []);
  },
};

function jobOf<Data>(run: Invocation<Data>): Job<Data> {
  const { port } = run;
  const { id, data, group, attempt, attemptsMax, deadline, schedule } = port.attempt;
  const job: Omit<Job<Data>, "signal" | "idempotencyKey"> = {
    id,
    data,
    group,
    attempt,
    attemptsMax,
    token: port.token,
    onComplete(write, ...extra) {
      checkNoOptions("onComplete", extra);
      checkOnComplete({ write });
      run.addWrite(write);
    },
    progress: (value) => run.report(value),
    emit: (value) => run.emit(value),
    step: (name: string, work: unknown, options?: unknown) =>
      run.begin("step", name, reachStep, { work, options } as StepArguments),
    sleep: (name, delayMs, ...extra) =>
      run.begin("sleep", name, reachWait, (now: number) => {
        checkNoOptions("sleep", extra);
        checkSleep({ delayMs });
        return now + delayMs;
      }),
    sleepUntil: (name, date, ...extra) =>
      run.begin("sleep", name, reachWait, () => {
        checkNoOptions("sleepUntil", extra);
        checkSleepUntil({ date });
        return new Date(date).getTime();
      }),
    waitFor: (name, options) => run.begin("signal", name, reachWait, timeout("waitFor", options)),
    receive: (name, options) => run.begin("message", name, reachWait, timeout("receive", options)),
    child(name, queue, data, options) {
      const check = () => checkChild({ name, queue, options });
      const jobs = [{ ...options, data }];
      return run.begin("children", name, reachChildren, { queue, jobs, returns: "one", check });
    },
    children(name, queue, given, options) {
      // The handler may change its list while the children run.
      const jobs = Array.isArray(given) ? [...given] : given;
      const check = () => {
        checkChildren({ name, queue, jobs, options });
        for (let at = 0; at < jobs.length; at++) isChildJob(jobs[at], "children", `jobs[${at}]`);
      };
      const returns = options?.allSettled ? "settled" : "all";
      return run.begin("children", name, reachChildren, { queue, jobs, returns, check });
    },
  };
  if (deadline !== undefined) Object.assign(job, { deadline });
  if (schedule !== undefined) Object.assign(job, { schedule });
  Object.defineProperty(job, portOf, { value: port });
  // Only a job that has failed before can earn attempts back.
  if (attempt > 1) {
    for (const field of ["attempt", "attemptsMax"] as const) {
      const get = () => run.read(field);
      Object.defineProperty(job, field, { get, enumerable: true, configurable: true });
    }
  }
  Object.defineProperty(job, "idempotencyKey", lazyKey);
  return Object.defineProperty(job, "signal", lazySignal) as Job<Data>;
}

function timeout(call: string, options: WaitForOptions | undefined): (now: number) => number {
  return (now) => {
    checkWaitOptions(call, options);
    return now + (options?.timeoutMs ?? NEVER);
  };
}
