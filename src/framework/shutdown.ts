import { once } from "node:events";
import { EngineError } from "../base/errors.ts";
import { stopAllCopies } from "../coordination/internal/running-copies.ts";
import { settlesWithin } from "../coordination/internal/waiting.ts";
import { scopeOf } from "../coordination/recipe-ports.ts";
import type { Engine } from "../host/engine.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";
import { AppCleanup, CLEANUP_GRACE_MS, warn } from "./app-cleanup.ts";
import { HeldSignals, type Signal } from "./held-signals.ts";
import { HttpServers } from "./http-servers.ts";
import { nextOrigin } from "./phase.ts";
import { processWide } from "./process-wide.ts";

/** Requests and jobs get this long each, which fits into the 45 seconds that our guides allow. */
export const SHUTDOWN_TIMEOUT_MS = 20_000;
/** The least time that the engine gives to work that still holds a lock when it closes. */
const closingMsMin = 1_000;
/** Lets the grace period of the cleanup end without a warning. */
const cleanupMsMin = CLEANUP_GRACE_MS + 500;
const developmentMs = 500;
/** npm forwards a Ctrl-C that its child has received too. A later one is the user's second. */
const repeatMs = 1_000;

type ExitCode = Parameters<typeof process.exit>[0];

/**
 * Ends a framework's process in one order: requests, jobs, the application's cleanup, engines (rule:
 * stop-order). The application's listeners hear the signal only when it is their turn.
 *
 * Next.js, Nitro and many applications end their cleanup with `process.exit`, but an engine cannot close
 * synchronously. So from the signal on, `process.exit` only notes its code. SvelteKit expects the event
 * loop to run empty. Other frameworks do not handle signals at all.
 */
export class Shutdown {
  readonly #servers = HttpServers.ofProcess();
  readonly #signals = new HeldSignals((signal) => this.#onSignal(signal));
  /** Each engine's `closeTimeoutMs`. */
  readonly #engines = new Map<Engine, number>();
  readonly #work = new Set<() => Promise<void>>();
  #begun: { readonly atMs: number; readonly exit: typeof process.exit } | undefined;
  #isStoppingWork = false;
  #cleanup: AppCleanup | undefined;
  #wantedExit: { readonly code: ExitCode } | undefined;
  /** Each call of `process.exit` ends the oldest wait, so a late call by Next.js ends only its own. */
  readonly #exitWaits: (() => void)[] = [];

  static ofProcess(): Shutdown {
    return processWide("shutdown", () => new Shutdown());
  }

  get hasBegun(): boolean {
    return this.#begun !== undefined;
  }

  get isStoppingWork(): boolean {
    return this.#isStoppingWork;
  }

  get timeoutMs(): number {
    return this.#engines.size === 0 ? SHUTDOWN_TIMEOUT_MS : Math.max(...this.#engines.values());
  }

  addEngine(engine: Engine, closeTimeoutMs: number): () => void {
    this.#engines.set(engine, closeTimeoutMs);
    return () => this.#engines.delete(engine);
  }

  addWork(stop: () => Promise<void>): () => void {
    this.#work.add(stop);
    return () => this.#work.delete(stop);
  }

  /** Ends the process with an error, so that its supervisor notices. */
  fail(): void {
    if (this.hasBegun) return;
    this.#wantedExit = { code: 1 };
    void this.#run(undefined);
  }

  #onSignal(signal: Signal): void {
    if (this.#begun === undefined) void this.#run(signal);
    // Vite cleans up, removes its listener and sends the signal again, expecting to be killed.
    else if (this.#cleanup?.isBusy === false && this.#signals.callsOf(signal).length === 0)
      process.exit();
    else if (signal === "SIGINT" && nodeClock.nowMs() - this.#begun.atMs > repeatMs)
      this.#begun.exit.call(process, 130);
  }

  async #run(signal: Signal | undefined): Promise<void> {
    const { exit } = process;
    const { timeoutMs } = this;
    const atMs = nodeClock.nowMs();
    this.#begun = { atMs, exit };
    process.exit = ((code) => {
      this.#wantedExit ??= { code };
      this.#exitWaits.shift()?.();
    }) as typeof exit;
    // The later stages use the time that requests and jobs have left.
    const leftMs = () => Math.min(timeoutMs, atMs + 2 * timeoutMs - nodeClock.nowMs());
    const requests = keptAlive(this.#finishRequests(signal, timeoutMs));
    await this.#untilJobsMayStop(signal, requests);
    this.#isStoppingWork = true;
    const jobsEndMs = nodeClock.nowMs() + timeoutMs;
    await keptAlive(this.#finishJobs(timeoutMs));
    const unusedMs = jobsEndMs - nodeClock.nowMs();
    const lingerMs = await this.#cleanUp(signal, requests, () => Math.max(cleanupMsMin, leftMs()));
    await keptAlive(this.#closeEngines(Math.max(closingMsMin, Math.min(unusedMs, leftMs()))));
    process.exit = exit;
    const wanted = this.#wantedExit;
    if (wanted === undefined && lingerMs > 0) nodeClock.setTimer(lingerMs, () => process.exit());
    else process.exit(wanted?.code ?? process.exitCode);
  }

  async #finishRequests(signal: Signal | undefined, timeoutMs: number): Promise<void> {
    this.#servers.endKeepAlive();
    // Next.js runs the callbacks of `after` once it has closed its server. They belong to the requests.
    // It adds its listener, `cleanup`, before it loads the application.
    const isNext = nextOrigin() !== undefined && !process.env.NEXT_MANUAL_SIG_HANDLE;
    const closeNext = isNext && signal ? this.#signals.take(signal, "cleanup") : undefined;
    const finish = async (): Promise<void> => {
      if (closeNext !== undefined) {
        const exited = this.#exitCall();
        closeNext();
        await exited;
      }
      await this.#servers.drain();
    };
    // A development server has connections that never end.
    const isDevelopment = process.env.NODE_ENV === "development";
    if (await settlesWithin(nodeClock, finish(), isDevelopment ? developmentMs : timeoutMs)) return;
    if (!isDevelopment)
      warn(
        `closing the HTTP connections that are still open after ${timeoutMs} ms (closeTimeoutMs)`,
      );
    void this.#servers.drain();
    this.#servers.disconnect();
  }

  /** An event stream may end only when a listener hears the signal, so it must not hold up the listeners. */
  async #untilJobsMayStop(signal: Signal | undefined, requests: Promise<void>): Promise<void> {
    if (signal === undefined || this.#signals.callsOf(signal).length === 0) return await requests;
    const polling = new AbortController();
    await Promise.race([requests, this.#servers.untilOnlyStreams(polling.signal)]);
    polling.abort();
  }

  async #finishJobs(timeoutMs: number): Promise<void> {
    const reason = new EngineError("CLOSED", "the process is shutting down");
    const ends = [...[...this.#work].map((stop) => stop()), stopAllCopies(reason, timeoutMs)];
    await Promise.all(ends.map((end) => settlesWithin(nodeClock, end, timeoutMs)));
  }

  /** Resolves to how long the process may outlive its engines. The limit counts from the end of the requests. */
  async #cleanUp(
    signal: Signal | undefined,
    requests: Promise<void>,
    limitMsOf: () => number,
  ): Promise<number> {
    const cleanup = new AppCleanup();
    this.#cleanup = cleanup;
    const listeners = signal === undefined ? [] : this.#signals.callsOf(signal);
    const setsFlag = signal !== undefined && this.#signals.setsFlag(signal);
    const ended = Promise.race([
      this.#exitCall().then(() => 0),
      // The application's own listeners of this event may start more work.
      once(process, "beforeExit").then(() => CLEANUP_GRACE_MS),
      cleanup.finish(listeners, { setsFlag, requests, thenCall: this.#servers.release(cleanup) }),
    ]);
    await Promise.race([ended, requests]);
    const limitMs = limitMsOf();
    const hasEnded = await settlesWithin(nodeClock, ended, limitMs);
    cleanup.stop();
    if (hasEnded) return await ended;
    warn(`the application's cleanup has not finished after ${Math.round(limitMs)} ms`);
    return 0;
  }

  async #closeEngines(timeoutMs: number): Promise<void> {
    const close = (engine: Engine): Promise<void> => {
      // `close` alone would give a job that is stuck its whole time again.
      if (engine.state === "running") void scopeOf(engine.client())?.stop(nodeClock, timeoutMs);
      return engine.close();
    };
    await Promise.all([...this.#engines.keys()].map(close));
    // Lets warnings print.
    await new Promise<void>((resolve) => nodeClock.defer(resolve));
  }

  /** Resolves at the next call of `process.exit`. */
  #exitCall(): Promise<void> {
    return new Promise((resolve) => this.#exitWaits.push(resolve));
  }
}

async function keptAlive(stage: Promise<void>): Promise<void> {
  const kept = nodeClock.keepProcess?.();
  await stage;
  kept?.cancel();
}
