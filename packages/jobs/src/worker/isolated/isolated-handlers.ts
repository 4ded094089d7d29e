import { pathToFileURL } from "node:url";
import { systemClock } from "@d-engine/client/internal";
import { settlesWithin } from "@d-engine/coordination/internal";
import { EngineError, type Timer } from "@d-engine/core";
import type { WorkOptions } from "../../api/worker-types.js";
import type { Handlers, HandlersHost } from "../handlers.js";
import type { AttemptPort } from "../steps/attempt-port.js";
import { runnerEntry } from "./launch.js";
import { KILL_GRACE_MS, Runner, type RunnerSetup } from "./runner.js";

/** A runner without a job exits after this long. */
export const IDLE_MS_MAX = 30_000;
/** How long `close` waits. A thread that is inside a native call cannot be killed. */
const exitMsMax = KILL_GRACE_MS + 1_000;

/** Runs a handler file in a pool of threads or child processes. */
export class IsolatedHandlers<Data> implements Handlers<Data> {
  readonly slots: number;
  readonly #setup: RunnerSetup;
  /** All runners that have not exited. Invariant: there are at most `slots`. */
  readonly #runners = new Set<Runner>();
  /** The runners without a job, most recently used last, and the timers that end them. */
  readonly #idle = new Map<Runner, Timer>();
  readonly #reserved = new Map<AttemptPort<Data>, Runner>();
  /** Jobs whose claim was in flight when a runner started to exit. `room` keeps them few. */
  readonly #waiting = new Map<AttemptPort<Data>, () => void>();
  #host: HandlersHost | undefined;
  #onEmpty: (() => void) | undefined;

  constructor(
    file: URL | string,
    options: Pick<WorkOptions<Data>, "concurrency" | "isolation"> | undefined,
    ports: Pick<RunnerSetup, "clock" | "entry"> = { clock: systemClock, entry: runnerEntry() },
  ) {
    const isPath = typeof file === "string" && !file.startsWith("file:");
    const url = isPath ? pathToFileURL(file).href : String(file);
    this.slots = options?.concurrency ?? 1;
    this.#setup = { isolation: options?.isolation ?? "thread", url, ...ports };
  }

  attach(host: HandlersHost): void {
    this.#host = host;
  }

  room(): number {
    return Math.max(0, this.#vacancies - this.#waiting.size);
  }

  async reserve(attempt: AttemptPort<Data>): Promise<void> {
    while (this.#vacancies === 0) {
      await new Promise<void>((resolve) => this.#waiting.set(attempt, resolve));
    }
    if (attempt.isOver || this.#onEmpty !== undefined) throw closedError();
    const runner = [...this.#idle.keys()].at(-1) ?? this.#start();
    this.#leaveIdle(runner);
    this.#reserved.set(attempt, runner);
    await runner.loaded;
  }

  async run(attempt: AttemptPort<Data>): Promise<unknown> {
    const runner = this.#reserved.get(attempt)!;
    let hasWrites = false;
    try {
      const end = await runner.run(attempt);
      if (end.kind === "parked") {
        // Parking aborts the signal, which must not end the runner.
        runner.release();
        const untilMs = this.#setup.clock.nowMs() + end.pause.doubtMs;
        runner.doubtUntilMs = Math.max(runner.doubtUntilMs, untilMs);
        return attempt.park(end.pause);
      }
      hasWrites = end.hasWrites && !attempt.isOver;
      if (hasWrites) attempt.addWrite((tx) => runner.writeCompletion(tx));
      return end.json === undefined ? undefined : JSON.parse(end.json);
    } finally {
      if (!hasWrites) this.release(attempt);
    }
  }

  release(attempt: AttemptPort<Data>): void {
    const runner = this.#reserved.get(attempt);
    this.#reserved.delete(attempt);
    this.#waiting.delete(attempt);
    runner?.release();
    if (!runner?.isUsable) return;
    const { clock } = this.#setup;
    const idleMs = Math.max(IDLE_MS_MAX, runner.doubtUntilMs - clock.nowMs());
    const timer = clock.setTimer(idleMs, () => this.#retire(runner));
    this.#idle.set(runner, timer);
    this.#wakeWaiting();
  }

  async close(): Promise<void> {
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
    });
    if (this.#runners.size === 0) return;
    for (const runner of this.#runners) this.#retire(runner);
    if (await settlesWithin(this.#setup.clock, empty, exitMsMax)) return;
    const why = "it cannot be killed while it is blocked in a native call";
    this.#host?.reports.trouble("a handler is still running after its worker has closed", why);
  }

  get #vacancies(): number {
    return this.slots - this.#runners.size + this.#idle.size;
  }

  #start(): Runner {
    const runner: Runner = new Runner(this.#setup, {
      onMisuse: (id, message) => this.#host?.reports.misuse(id, message),
      onContinued: (run, earlyPause) => this.#host?.pauses.onContinued(run, earlyPause),
      onEnding: (error) => {
        if (this.#setup.clock.nowMs() < runner.doubtUntilMs) this.#host?.pauses.onHandlersLost();
        if (this.#leaveIdle(runner)) this.#host?.reports.trouble("between two jobs", error);
      },
      onExit: () => {
        this.#runners.delete(runner);
        if (this.#runners.size === 0) this.#onEmpty?.();
        this.#wakeWaiting();
        this.#host?.onRoom();
      },
    });
    this.#runners.add(runner);
    return runner;
  }

  #retire(runner: Runner): void {
    this.#leaveIdle(runner);
    runner.doubtUntilMs = Number.NEGATIVE_INFINITY;
    runner.end(closedError());
  }

  #leaveIdle(runner: Runner): boolean {
    this.#idle.get(runner)?.cancel();
    return this.#idle.delete(runner);
  }

  #wakeWaiting(): void {
    for (const wake of this.#waiting.values()) wake();
    this.#waiting.clear();
  }
}

function closedError(): EngineError {
  return new EngineError("CLOSED", "the worker was closed before the job finished");
}
