import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { KvPort } from "../kv/kv-port.ts";
import { LeaseTime } from "../kv/lease-time.ts";
import type { StandbyRenewal } from "../kv/standby.ts";

export interface SessionKeeperSetup {
  readonly port: KvPort;
  readonly clock: Clock;
  readonly id: number;
  readonly ttlMs: number;
  /** When the grant was sent. @defaultValue now */
  readonly sentMs?: number | undefined;
  readonly standby?: StandbyRenewal | undefined;
}

/** A session is renewed after this fraction of its TTL. */
const renewFraction = 1 / 3;
/** A failed renewal is retried after this fraction of the TTL. */
const retryFraction = 1 / 20;
/** A system suspend is noticed within this fraction of the TTL. */
const wakeFraction = 1 / 120;
/** Enough to get past a connection that has died meanwhile, but not to wait out an outage. */
const confirmation = { attemptsMax: 3, timeoutMs: 1_000 };

/**
 * Renews a session's lease until the cluster reports that it has ended. Unlike a lock, a session
 * never expires by the local clock: as long as the session exists in the cluster, the outcome of
 * its writes can still be retrieved.
 */
export class SessionKeeper {
  readonly #setup: SessionKeeperSetup;
  readonly #expired = new AbortController();
  readonly #forgetWake: () => void;
  #timer: Timer | undefined;
  #stopped = false;
  #confirming: Promise<void> | undefined;
  /** After this time, a write should wait for `confirm`. A confirmation without a response moves it too. */
  trustedUntilMs: number;
  /** When the last acknowledged renewal was sent. */
  #renewedMs: number;
  /** The reason of `expired`, which is much cheaper to read than the signal. */
  failure: EngineError | undefined;

  constructor(setup: SessionKeeperSetup) {
    this.#setup = setup;
    this.#renewedMs = setup.sentMs ?? setup.clock.nowMs();
    this.trustedUntilMs = this.#renewedMs + setup.ttlMs / 2;
    // Renew right after a system suspend, during which the timer did not advance.
    this.#forgetWake = LeaseTime.of(setup.clock).onWake(
      () => this.#renewAfter(0),
      setup.ttlMs * wakeFraction,
    );
    setup.standby?.renewed(setup.ttlMs);
    this.#renewAfter(setup.ttlMs * renewFraction);
  }

  get expired(): AbortSignal {
    return this.#expired.signal;
  }

  /** Whether a renewal is well overdue, as after a block of the event loop. */
  get mayHaveExpired(): boolean {
    const { clock, ttlMs } = this.#setup;
    return clock.nowMs() - this.#renewedMs > ttlMs / 2;
  }

  /** Tries briefly to find out whether the session still exists, and ends it if not. Never rejects. */
  confirm(): Promise<void> {
    this.#confirming ??= this.#confirm().finally(() => (this.#confirming = undefined));
    return this.#confirming;
  }

  async #confirm(): Promise<void> {
    for (let left = confirmation.attemptsMax; left > 0; left--) {
      if (this.#stopped || !this.mayHaveExpired) break;
      await this.#renew(confirmation.timeoutMs);
    }
    this.trustedUntilMs = this.#setup.clock.nowMs() + this.#setup.ttlMs / 2;
  }

  /** Marks the session as expired or closed. */
  end(error: EngineError): void {
    this.stop();
    this.failure ??= error;
    this.#expired.abort(this.failure);
  }

  /** Stops renewing the session. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#forgetWake();
    this.#setup.standby?.end();
  }

  /** See `Lease.outlastBlocks`. A session alone is not worth a thread. */
  outlastBlocks(): void {
    this.#setup.standby?.outlastBlocks({ isSecondary: true });
  }

  #renewAfter(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#setup.clock.setTimer(delayMs, () => void this.#renew());
  }

  async #renew(timeoutMs = this.#setup.ttlMs * renewFraction): Promise<void> {
    const { port, clock, id, ttlMs, standby } = this.#setup;
    const sentMs = clock.nowMs();
    const bounds = { timeoutMs: Math.max(1, timeoutMs) };
    let nextMs = ttlMs * renewFraction;
    try {
      await port.execute({ kind: "leaseKeepAlive", id }, bounds);
      this.#renewedMs = Math.max(this.#renewedMs, sentMs);
      this.trustedUntilMs = Math.max(this.trustedUntilMs, sentMs + ttlMs / 2);
      standby?.renewed(sentMs + ttlMs - clock.nowMs());
    } catch (error) {
      nextMs = ttlMs * retryFraction;
      if (isEngineError(error, "LEASE_NOT_FOUND")) this.end(sessionExpired(id, error));
    }
    if (!this.#stopped) this.#renewAfter(nextMs);
  }
}

export function sessionExpired(id: number, cause: EngineError): EngineError {
  const message = `session ${id} has expired or was revoked; open a new session`;
  return new EngineError("SESSION_EXPIRED", message, { cause });
}
