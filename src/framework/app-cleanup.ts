import { Server } from "node:net";
import { sleep } from "../base/timing/sleep.ts";
import { printedError } from "../client/api/log-warning.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";
import { StartedWork } from "./started-work.ts";

/** The time for work that cannot be followed, such as a callback that waits for an open connection. */
export const CLEANUP_GRACE_MS = 3_000;
/** The least time for a listener, even if it seems to have started nothing. */
const listenerMsMin = 250;
const pollMs = 20;

interface CleanupSetup {
  /** See `HeldSignals.setsFlag`. */
  readonly setsFlag: boolean;
  /** Resolves when the last request has ended. Event streams may still be open. */
  readonly requests: Promise<void>;
  /** Runs after the listeners' work, and may `run` more. */
  readonly thenCall: () => void;
}

/**
 * Runs the application's own cleanup, and finds out when it is over.
 *
 * A listener need not say when it has finished, and many libraries listen without ever ending the
 * process. So the cleanup is over when the work that it has started has ended. `Shutdown` stops waiting
 * sooner if the process would have ended by itself, so nothing here keeps the process alive.
 */
export class AppCleanup {
  readonly #work = new StartedWork();
  readonly #restoreClose = this.#followClosingServers();
  #isStopped = false;
  /** The number of calls of `run`. */
  #runs = 0;

  constructor() {
    // The first use of these streams opens a handle, which would count as work.
    void [process.stdout, process.stderr];
  }

  get isBusy(): boolean {
    return this.#work.isBusy;
  }

  /** Calls one of the application's functions. If it fails, the exit code is 1. */
  run(call: () => unknown): void {
    this.#runs += 1;
    this.#work.follow(call).catch((error: unknown) => {
      process.exitCode = 1;
      warn(`the application's cleanup has failed: ${printedError(error)}`);
    });
  }

  /**
   * Calls the listeners of the signal, and resolves when their work has ended.
   *
   * @returns how long the process should outlive its engines, for work that could not be followed
   */
  async finish(
    listeners: readonly (() => unknown)[],
    { setsFlag, requests, thenCall }: CleanupSetup,
  ): Promise<number> {
    const runs = this.#runs + listeners.length;
    for (const listener of listeners) this.run(listener);
    const { isIncomplete, hasWokenOthers, hasStarted } = this.#work;
    if (listeners.length > 0)
      await sleep(nodeClock, isIncomplete ? CLEANUP_GRACE_MS : listenerMsMin, { ref: false });
    // Other code does the cleanup. Its end shows only if it closes a server, or ends the process.
    if (hasWokenOthers || (setsFlag && !hasStarted)) await this.#until(() => this.#runs > runs);
    await requests;
    await this.#idle();
    if (!this.#isStopped) thenCall();
    await this.#idle();
    if (isIncomplete) return listenerMsMin;
    return this.#work.hasStarted || this.#work.isIncomplete ? CLEANUP_GRACE_MS : 0;
  }

  stop(): void {
    this.#isStopped = true;
    this.#restoreClose();
    this.#work.stop();
  }

  #idle(): Promise<void> {
    return this.#until(() => !this.isBusy);
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!this.#isStopped && !isDone()) await sleep(nodeClock, pollMs, { ref: false });
  }

  /** A server waits for its connections without creating a resource. Returns how to stop. */
  #followClosingServers(): () => void {
    const { close } = Server.prototype;
    const run = this.run.bind(this);
    Server.prototype.close = function (this: Server, callback) {
      run(() => new Promise((resolve) => this.once("close", resolve)));
      if (typeof callback !== "function") return close.call(this);
      return close.call(this, (error) => run(() => callback.call(this, error)));
    };
    return () => {
      Server.prototype.close = close;
    };
  }
}

export function warn(message: string): void {
  process.emitWarning(message, { code: "D_ENGINE_SHUTDOWN" });
}
