import type { Clock } from "../../base/ports/clock.ts";
import type { Logger } from "../../base/ports/logger.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { BLOCKED_MS_MAX } from "../../client/api/kv/standby.ts";
import { nameOf } from "./host-errors.ts";
import type { Successor } from "./successor.ts";

export interface TakeoverSetup {
  readonly clock: Clock;
  readonly logger: Pick<Logger, "warn">;
  readonly dataDir: string;
  readonly findSuccessor: () => Promise<Successor | undefined>;
  /** Whether this process has reached a host that still has its socket. Never rejects. */
  readonly isServed: () => Promise<boolean>;
}

/** Most takeovers are over before the first check, which would only slow them down. */
const firstCheckMs = 200;
const checkMs = 1_000;
const warnAfterMs = 5_000;
/** Calls stop waiting for a suspended successor that has shown no sign of progress for this long. */
const suspendedMsMax = 60_000;
/** Calls stop waiting once the directory has been locked more often than this without a result. */
const takeoverAttemptsMax = 3;

/**
 * Measures the time in which a living process is becoming the host. Default timeouts do not count
 * that time (rule: takeover-wait). Does nothing while there is a host.
 */
export class Takeover {
  readonly #setup: TakeoverSetup;
  #following: AbortController | undefined;
  #successor: Successor | undefined;
  #attempts = 0;
  #progressMs = 0;
  /** When the current pause began, if there is one. */
  #sinceMs: number | undefined;
  #earlier = { totalMs: 0, untilMs: Number.NEGATIVE_INFINITY };

  constructor(setup: TakeoverSetup) {
    this.#setup = setup;
  }

  /** The total duration of all pauses so far. */
  get pausedMs(): number {
    const { totalMs } = this.#earlier;
    return this.#sinceMs === undefined ? totalMs : totalMs + this.#nowMs() - this.#sinceMs;
  }

  /** The current time during a pause, and otherwise the end of the last pause. */
  get pausedUntilMs(): number {
    return this.#sinceMs === undefined ? this.#earlier.untilMs : this.#nowMs();
  }

  /** The process that the last check has found, even if calls no longer wait for it. */
  get successor(): Successor | undefined {
    return this.#successor;
  }

  /** Whether calls wait for a successor, which will read renewal files. */
  get allowsRenewalFiles(): boolean {
    return this.#sinceMs !== undefined;
  }

  /**
   * Call this when the host is gone. The pause begins before a successor is known, because on a
   * starved machine the first check may take longer than a timeout.
   */
  begin(): void {
    if (this.#following !== undefined) return;
    this.#following = new AbortController();
    this.#attempts = 0;
    this.#sinceMs = this.#nowMs();
    void this.#follow(this.#following.signal);
  }

  /** Call this when a host is serving, or this process leaves the directory. */
  end(): void {
    this.#following?.abort();
    this.#following = undefined;
    this.#successor = undefined;
    this.#resume();
  }

  /** Reports progress of a successor that may be too busy to respond. */
  progressed(): void {
    this.#progressMs = this.#nowMs();
  }

  /** Call this when a call is slow. A host that is closing has no socket, but still has the lock. */
  async doubt(): Promise<void> {
    if (this.#following === undefined && !(await this.#setup.isServed())) this.begin();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { clock, logger, dataDir, findSuccessor, isServed } = this.#setup;
    let warnAtMs = this.#nowMs() + warnAfterMs;
    let hasFailed = false;
    for (let isFirst = true; ; isFirst = false) {
      const delayMs = isFirst ? firstCheckMs : checkMs;
      await sleep(clock, delayMs, { signal, ref: false }).catch(() => undefined);
      if (signal.aborted) return;
      // A directory that cannot be read shows no successor, so calls time out.
      const successor = await findSuccessor().catch((error: unknown) => {
        if (!hasFailed && !signal.aborted)
          logger.warn(`cannot check whether a process is taking over ${dataDir}: ${String(error)}`);
        hasFailed = true;
        return undefined;
      });
      const isOver = await isServed();
      if (signal.aborted) return;
      if (isOver) return this.end();
      this.#note(successor);
      if (this.#isWorthWaiting) this.#sinceMs ??= this.#nowMs();
      // No process was taking over, so take back the pause that `begin` has assumed.
      else if (isFirst) this.#sinceMs = undefined;
      else this.#resume();
      if (this.#sinceMs === undefined || this.#nowMs() < warnAtMs) continue;
      warnAtMs = Number.POSITIVE_INFINITY;
      logger.warn(`${nameOf(successor)} is slow to take over ${dataDir}; calls are waiting for it`);
    }
  }

  #note(successor: Successor | undefined): void {
    const before = this.#successor;
    this.#successor = successor;
    if (successor?.pid === before?.pid && successor?.sinceMs === before?.sinceMs) return;
    this.progressed();
    if (successor?.sinceMs !== undefined) this.#attempts += 1;
  }

  get #isWorthWaiting(): boolean {
    if (this.#successor === undefined || this.#attempts > takeoverAttemptsMax) return false;
    const silentMs = Math.min(this.#successor.silentMs, this.#nowMs() - this.#progressMs);
    return silentMs < (this.#successor.isSuspended ? suspendedMsMax : BLOCKED_MS_MAX);
  }

  #resume(): void {
    this.#earlier = { totalMs: this.pausedMs, untilMs: this.pausedUntilMs };
    this.#sinceMs = undefined;
  }

  #nowMs(): number {
    return this.#setup.clock.nowMs();
  }
}
