import { checkTimeout } from "../../../base/check-timeout.ts";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { abortable } from "../../../base/timing/sleep.ts";
import type { CallOptions } from "../client-types.ts";
import type { ClientSession } from "./client-session.ts";

export interface LazySessionSetup {
  readonly clock: Clock;
  /** Opens a session. One that is never used expires, so a lost response does no harm. */
  readonly open: () => Promise<ClientSession>;
  /** Returns how long the session may be unused before it is closed. @defaultValue no limit */
  readonly idleMs?: () => number;
  /** Called when an idle session is closed. */
  readonly onIdle?: () => void;
}

/** Calls that come this close together fail together, and start no further attempt. */
const lateMsMin = 100;

/** A call that waits for the session. */
interface Waiter {
  readonly sinceMs: number;
  readonly resolve: (session: ClientSession) => void;
  readonly reject: (error: unknown) => void;
  /** Ends the extra wait of a call that joined an attempt which has timed out. */
  extraWait?: Timer;
}

/** An exactly-once session that opens on first use, and again after it has ended. @internal */
export class LazySession {
  readonly #setup: LazySessionSetup;
  /** In the order of the calls. */
  readonly #waiters = new Set<Waiter>();
  #opening: Promise<ClientSession> | undefined;
  #open: ClientSession | undefined;
  #users = 0;
  #lastUseMs = 0;
  #idleTimer: Timer | undefined;
  #isStopped = false;

  constructor(setup: LazySessionSetup) {
    this.#setup = setup;
  }

  /** The open session, if no write is using it. */
  get idle(): ClientSession | undefined {
    return this.#users === 0 ? this.#open : undefined;
  }

  /**
   * Returns the session if it is open, and `use` would not have to confirm it. It then stays open until
   * the matching `release`.
   */
  acquire(): ClientSession | undefined {
    if (this.#open === undefined) return undefined;
    if (this.#setup.clock.nowMs() > this.#open.trust.trustedUntilMs) return undefined;
    this.#users += 1;
    return this.#open;
  }

  release(): void {
    this.#users -= 1;
    if (this.#users === 0) this.#becameIdle();
  }

  /**
   * Calls `write` with an open session, and waits for one within the limits of `options`. If the
   * session turns out to have expired before the write was sent, calls it once more with a new one,
   * so `write` must commit at most once.
   */
  async use<T>(write: (session: ClientSession) => Promise<T>, options?: CallOptions): Promise<T> {
    this.#users += 1;
    try {
      // If the first attempt were lost, an expired session could not tell that it had no effect.
      const trust = options?.timeoutMs === undefined ? this.#open?.trust : undefined;
      if (trust !== undefined && this.#setup.clock.nowMs() > trust.trustedUntilMs)
        await abortable(trust.confirm(), options?.signal);
      for (let isFirst = true; ; isFirst = false) {
        const session = this.#open ?? (await this.#awaitSession(options));
        try {
          return await write(session);
        } catch (error) {
          const isRefused = isEngineError(error, "SESSION_EXPIRED") && error.outcome === "rejected";
          if (!isRefused || !isFirst) throw error;
        }
      }
    } finally {
      this.release();
    }
  }

  /** Resolves to the session that is open or opening, if any. Never rejects. */
  async settled(): Promise<ClientSession | undefined> {
    return await this.#opening?.catch(() => undefined);
  }

  /** Stops the idle timer, and leaves the session to its client. */
  stop(): void {
    this.#isStopped = true;
    this.#idleTimer?.cancel();
  }

  /** Waits for writes in flight and ends the session. Never rejects. */
  async close(): Promise<void> {
    this.stop();
    await (await this.settled())?.close();
  }

  async #awaitSession({ signal, timeoutMs }: CallOptions = {}): Promise<ClientSession> {
    this.#opening ??= this.#newSession();
    const { clock } = this.#setup;
    const { promise, resolve, reject } = Promise.withResolvers<ClientSession>();
    let timer: Timer | undefined;
    if (timeoutMs !== undefined) {
      const message = `the store did not respond within ${timeoutMs} ms; the write was not sent`;
      const fail = (): void => reject(new EngineError("CLUSTER_UNAVAILABLE", message));
      timer = clock.setTimer(checkTimeout(timeoutMs), fail);
    }
    const waiter: Waiter = { sinceMs: clock.nowMs(), resolve, reject };
    this.#waiters.add(waiter);
    try {
      return await abortable(promise, signal);
    } finally {
      this.#waiters.delete(waiter);
      timer?.cancel();
      waiter.extraWait?.cancel();
    }
  }

  #newSession(): Promise<ClientSession> {
    const beganMs = this.#setup.clock.nowMs();
    const opening = this.#setup.open().catch(notSent);
    const forget = (): void => {
      if (this.#opening === opening) this.#forget();
    };
    opening.then(
      (session) => {
        if (this.#opening !== opening) return;
        this.#open = session;
        session.expired.addEventListener("abort", forget, { once: true });
        for (const waiter of this.#waiters) waiter.resolve(session);
      },
      (error: unknown) => {
        if (this.#opening !== opening) return;
        this.#forget();
        this.#failWaiters(error, beganMs);
      },
    );
    return opening;
  }

  /** After a timeout, a call that joined late waits on until it has had as much time as the first. */
  #failWaiters(error: unknown, beganMs: number): void {
    const isTimeout =
      isEngineError(error, "CLUSTER_UNAVAILABLE") || isEngineError(error, "CONNECTION_TIMEOUT");
    for (const waiter of this.#waiters) {
      const lateMs = waiter.sinceMs - beganMs;
      if (!isTimeout || this.#isStopped || lateMs < lateMsMin) waiter.reject(error);
      else {
        waiter.extraWait = this.#setup.clock.setTimer(lateMs, () => waiter.reject(error));
        this.#opening ??= this.#newSession();
      }
    }
  }

  #forget(): void {
    this.#opening = undefined;
    this.#open = undefined;
  }

  /** One timer serves all writes, because starting one for each would slow a lone caller down. */
  #becameIdle(): void {
    const { clock, idleMs } = this.#setup;
    if (idleMs === undefined) return;
    this.#lastUseMs = clock.nowMs();
    if (this.#idleTimer === undefined) this.#closeIfIdleFor(idleMs());
  }

  #closeIfIdleFor(idleMs: number): void {
    const { clock, onIdle } = this.#setup;
    this.#idleTimer = undefined;
    if (this.#users > 0 || this.#isStopped || this.#opening === undefined) return;
    const leftMs = this.#lastUseMs + idleMs - clock.nowMs();
    if (leftMs > 0) {
      this.#idleTimer = clock.setTimer(leftMs, () => this.#closeIfIdleFor(idleMs));
      return;
    }
    void this.settled().then((session) => session?.close());
    this.#forget();
    onIdle?.();
  }
}

/** The outcome of the session's grant may be unknown, but the write has certainly had no effect. */
export function notSent(cause: unknown): never {
  if (!isEngineError(cause) || cause.outcome === "rejected") throw cause;
  const message = "the store did not respond in time; the write was not sent";
  throw new EngineError(cause.code === "CLOSED" ? "CLOSED" : "CLUSTER_UNAVAILABLE", message, {
    cause,
    outcome: "rejected",
  });
}
