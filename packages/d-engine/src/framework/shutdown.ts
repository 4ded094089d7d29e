import { settlesWithin } from "@d-engine/coordination/internal";
import { nodeClock } from "@d-engine/server";
import type { Engine } from "../engine.js";
import { HttpServers } from "./http-servers.js";
import { nextOrigin } from "./phase.js";
import { processWide } from "./process-wide.js";

/** Requests and jobs get this long each, which fits into the 45 seconds that our guides allow. */
export const SHUTDOWN_TIMEOUT_MS = 20_000;
/** After the engine has closed, the application's own signal handlers get this long to finish. */
const cleanupMs = 3_000;
const developmentMs = 500;
/** npm forwards a Ctrl-C that its child has received too. A later one is the user's second. */
const repeatMs = 1_000;

type Signal = "SIGINT" | "SIGTERM";
type ExitCode = Parameters<typeof process.exit>[0];

/**
 * Ends a framework's process in order: requests, then background work and engines. Requests come
 * first, because they need the engine, and may wait for a job.
 *
 * Next.js and Nitro finish their requests and then call `process.exit`, and Next.js has no hook in
 * between. So from the signal on, `process.exit` only notes its code. SvelteKit closes its server and
 * expects the event loop to run empty. Other frameworks do not handle signals at all.
 */
export class Shutdown {
  readonly #servers = HttpServers.ofProcess();
  /** Each engine's `closeTimeoutMs`. */
  readonly #engines = new Map<Engine, number>();
  readonly #work = new Set<() => Promise<void>>();
  #begun: { readonly atMs: number; readonly exit: typeof process.exit } | undefined;
  #wantedExit: { readonly code: ExitCode } | undefined;
  #isStoppingWork = false;

  static ofProcess(): Shutdown {
    return processWide("shutdown", () => new Shutdown());
  }

  private constructor() {
    for (const signal of ["SIGINT", "SIGTERM"] as const)
      process.prependListener(signal, () => this.#onSignal(signal));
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
    if (!this.hasBegun) void this.#run({ code: 1 });
  }

  #onSignal(signal: Signal): void {
    if (this.#begun === undefined) void this.#run(isHandled(signal) ? undefined : { code: 0 });
    // Vite cleans up, removes its listener and sends the signal again, expecting to be killed.
    else if (this.#wantedExit === undefined && !isHandled(signal)) process.exit(0);
    else if (signal === "SIGINT" && nodeClock.nowMs() - this.#begun.atMs > repeatMs)
      this.#begun.exit.call(process, 130);
  }

  /** Without `ownExit`, another handler of the signal closes the servers and ends the process. */
  async #run(ownExit: { readonly code: ExitCode } | undefined): Promise<void> {
    const { exit } = process;
    const { timeoutMs } = this;
    this.#begun = { atMs: nodeClock.nowMs(), exit };
    const kept = nodeClock.keepProcess?.();
    this.#wantedExit = ownExit;
    const exitWanted = new Promise<void>((resolve) => {
      if (ownExit !== undefined) resolve();
      process.exit = ((code) => {
        this.#wantedExit ??= { code };
        resolve();
      }) as typeof exit;
    });
    // A development server has connections that never end.
    const isDevelopment = process.env.NODE_ENV === "development";
    const requestsMs = isDevelopment ? developmentMs : timeoutMs;
    if (!(await settlesWithin(nodeClock, this.#finishRequests(exitWanted), requestsMs))) {
      const message = `closing the HTTP connections that are still open after ${timeoutMs} ms (closeTimeoutMs)`;
      if (!isDevelopment) process.emitWarning(message, { code: "D_ENGINE_SHUTDOWN" });
      void this.#servers.close();
      this.#servers.disconnect();
    }
    this.#isStoppingWork = true;
    await Promise.all([
      ...[...this.#work].map((stop) => settlesWithin(nodeClock, stop(), timeoutMs)),
      ...[...this.#engines.keys()].map((engine) => engine.close()),
    ]);
    // Lets warnings print.
    await new Promise<void>((resolve) => nodeClock.defer(resolve));
    kept?.cancel();
    process.exit = exit;
    const wanted = this.#wantedExit;
    if (wanted !== undefined) process.exit(wanted.code ?? process.exitCode);
    else nodeClock.setTimer(cleanupMs, () => process.exit());
  }

  async #finishRequests(exitWanted: Promise<void>): Promise<void> {
    const serverClosed = this.#servers.endKeepAlive();
    // Next.js runs the callbacks of `after` once its server has closed.
    const isNext = nextOrigin() !== undefined && !process.env.NEXT_MANUAL_SIG_HANDLE;
    await (isNext ? exitWanted : Promise.race([exitWanted, serverClosed]));
    await this.#servers.close();
  }
}

/** The package signal-exit, which many tools load, listens too. It acts only if no one else does. */
function isHandled(signal: Signal): boolean {
  const passive = [
    Reflect.get(globalThis, Symbol.for("signal-exit emitter")),
    Reflect.get(process, "__signal_exit_emitter__"),
  ].reduce((sum: number, emitter?: { count?: number }) => sum + (emitter?.count ?? 0), 0);
  return process.listenerCount(signal) > 1 + passive;
}
