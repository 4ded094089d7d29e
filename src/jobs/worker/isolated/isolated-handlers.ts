import { pathToFileURL } from "node:url";
import { EngineError } from "../../../base/errors.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import { Backoff } from "../../../base/timing/backoff.ts";
import { systemClock } from "../../../client/api/system-clock.ts";
import { spread } from "../../../coordination/internal/retry-backoff.ts";
import { settlesWithin } from "../../../coordination/internal/waiting.ts";
import type { WorkOptions } from "../../api/worker-types.ts";
import { handBack } from "../../store/outcome.ts";
import type { Handlers, HandlersHost } from "../handlers.ts";
import type { AttemptPort } from "../steps/attempt-port.ts";
import { runnerEntry } from "./launch.ts";
import { NO_HANDLER } from "./protocol.ts";
import { KILL_GRACE_MS, Runner, type RunnerSetup } from "./runner.ts";

/** A runner without a job exits after this long. */
export const IDLE_MS_MAX = 30_000;
/** How long `close` waits. A thread that is inside a native call cannot be killed. */
const exitMsMax = KILL_GRACE_MS + 1_000;
const reloadBackoff = { firstMs: 500, maxMs: 10_000 };
/** The codes of load errors that only a change to the program can fix. */
const mistakes: readonly unknown[] = [
  NO_HANDLER,
  "ERR_MODULE_NOT_FOUND",
  "MODULE_NOT_FOUND",
  "ERR_UNKNOWN_FILE_EXTENSION",
  "ERR_UNSUPPORTED_DIR_IMPORT",
  "ERR_PACKAGE_PATH_NOT_EXPORTED",
  "ERR_REQUIRE_ESM",
];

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
  readonly #backoff: Backoff;
  /** Set from a failed load until a load succeeds. Meanwhile only the loaded runners get jobs. */
  #reload: Timer | undefined;
  #hasLoaded = false;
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
    this.#backoff = new Backoff(reloadBackoff, () => spread(ports.clock.nowMs()));
  }

  attach(host: HandlersHost): void {
    this.#host = host;
  }

  room(): number {
    const vacancies = this.#reload === undefined ? this.#vacancies : this.#idle.size;
    return Math.max(0, vacancies - this.#waiting.size);
  }

  async reserve(attempt: AttemptPort<Data>): Promise<boolean> {
    while (this.#vacancies === 0) {
      await new Promise<void>((resolve) => this.#waiting.set(attempt, resolve));
    }
    if (attempt.isOver || this.#onEmpty !== undefined) return false;
    try {
      const runner = [...this.#idle.keys()].at(-1) ?? this.#start();
      this.#leaveIdle(runner);
      this.#reserved.set(attempt, runner);
      await runner.loaded;
      this.#hasLoaded = true;
      return true;
    } catch (error) {
      if (this.#reload === undefined) this.#onLoadFailed(error);
      return false;
    }
  }

  async run(attempt: AttemptPort<Data>): Promise<unknown> {
    const runner = this.#reserved.get(attempt)!;
    let hasWrites = false;
    try {
      const end = await runner.run(attempt);
      if (end.kind === "parked") {
        // Parking aborts the signal, which must not end the runner.
        runner.release();
        const untilMs = this.#setup.clock.nowMs() + end.pause.unconfirmedMs;
        runner.unconfirmedUntilMs = Math.max(runner.unconfirmedUntilMs, untilMs);
        return attempt.park(end.pause);
      }
      hasWrites = end.hasWrites && !attempt.isOver;
      if (hasWrites) attempt.addWrite((tx) => runner.writeCompletion(tx));
      return end.json === undefined ? undefined : JSON.parse(end.json);
    } catch (error) {
      if (runner.timeoutNote === undefined || attempt.signal.aborted) throw error;
      // Only the step has failed. The next run reads that, and retries the step or throws its error.
      return attempt.park(handBack([runner.timeoutNote]));
    } finally {
      if (!hasWrites) this.release(attempt);
    }
  }

  release(attempt: AttemptPort<Data>): void {
    const runner = this.#reserved.get(attempt);
    this.#reserved.delete(attempt);
    this.#waiting.delete(attempt);
    runner?.release();
    if (runner?.isUsable) this.#enterIdle(runner);
  }

  #enterIdle(runner: Runner): void {
    const { clock } = this.#setup;
    const idleMs = Math.max(IDLE_MS_MAX, runner.unconfirmedUntilMs - clock.nowMs());
    const timer = clock.setTimer(idleMs, () => this.#retire(runner));
    this.#idle.set(runner, timer);
    this.#wakeWaiting();
  }

  async close(): Promise<void> {
    this.#reload?.cancel();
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

  /** An import may connect to a database, and a deploy may replace the file (rule: recover-or-report). */
  #onLoadFailed(error: unknown): void {
    if (this.#onEmpty !== undefined) return;
    if (!this.#hasLoaded && isMistake(Object(error).cause)) return this.#host?.onBroken(error);
    if (this.#host?.health.failing("loading", error))
      this.#host.reports.outage("a worker cannot start its handler, and keeps trying", error);
    this.#reloadLater();
  }

  #reloadLater(): void {
    this.#reload = this.#setup.clock.setTimer(this.#backoff.nextMs(), () => void this.#tryLoad());
  }

  /** Loads the file without a job, which another worker may be able to run meanwhile. */
  async #tryLoad(): Promise<void> {
    try {
      if (this.#runners.size < this.slots) {
        const runner = this.#start();
        await runner.loaded;
        this.#hasLoaded = true;
        if (runner.isUsable) this.#enterIdle(runner);
      } else if ([...this.#runners].some(({ isUsable }) => !isUsable)) return this.#reloadLater();
    } catch (error) {
      return this.#onLoadFailed(error);
    }
    this.#reload = undefined;
    this.#backoff.reset();
    this.#host?.health.recovered("loading");
    this.#host?.onRoom();
  }

  #start(): Runner {
    const runner: Runner = new Runner(this.#setup, {
      onMisuse: (id, message) => this.#host?.reports.misuse(id, message),
      onContinued: (run, earlyPause) => this.#host?.pauses.onContinued(run, earlyPause),
      onEnding: (error) => {
        if (this.#setup.clock.nowMs() < runner.unconfirmedUntilMs)
          this.#host?.pauses.onHandlersLost();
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
    runner.unconfirmedUntilMs = Number.NEGATIVE_INFINITY;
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

function isMistake(cause: unknown): boolean {
  // Parsing a response or a half-written file throws a `SyntaxError` too.
  if (cause instanceof SyntaxError) return !cause.message.includes("JSON");
  return mistakes.includes(Object(cause).code);
}

function closedError(): EngineError {
  return new EngineError("CLOSED", "the worker was closed before the job finished");
}
