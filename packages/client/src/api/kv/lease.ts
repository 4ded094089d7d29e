import { type Clock, EngineError, isEngineError, type Timer } from "@d-engine/core";
import { checkOf, isBoolean, isNumber } from "../arguments/checks.js";
import { declareOptions } from "../arguments/declare-call.js";
import { CALL_CHECKS, type CallOptions, READ_CHECKS, type ReadOptions } from "../client-types.js";
import type { KvPort } from "./kv-port.js";
import { LeaseTime } from "./lease-time.js";
import { RELEASE_TIMEOUT_MS } from "./release.js";

/** The state of a lease. */
export interface LeaseStatus {
  readonly id: number;
  /** How many milliseconds the lease lives after each renewal. */
  readonly ttlMs: number;
  /** How many milliseconds are left, by the time of the cluster. */
  readonly remainingMs: number;
  /** The keys of the lease. Empty unless you asked for them. */
  readonly keys: readonly Uint8Array[];
}

/** Options of `grantLease`. */
export interface GrantOptions extends CallOptions {
  /**
   * The id of the new lease. Rejects with `LEASE_EXISTS` if it is taken.
   * @defaultValue chosen by the store
   */
  readonly id?: number;
  /**
   * Whether the client renews the lease until it is revoked or the client is closed.
   * @defaultValue true
   */
  readonly keepAlive?: boolean;
}

/** Options of `timeToLive`. */
export interface TimeToLiveOptions extends ReadOptions {
  /**
   * Whether to list the keys, too.
   * @defaultValue false
   */
  readonly keys?: boolean;
}

/** @internal */
export const checkGrantLease = declareOptions<GrantOptions>("grantLease", {
  ...CALL_CHECKS,
  id: isNumber,
  keepAlive: isBoolean,
});
const checkTimeToLive = declareOptions<TimeToLiveOptions>("leaseTimeToLive", {
  ...READ_CHECKS,
  keys: isBoolean,
});
const checkRevoke = declareOptions<CallOptions>("revoke", CALL_CHECKS);

/** Ends of a lease that nobody renews come this much of its time too early, for its holder. */
const safetyShare = 0.1;
/** The signal comes this much of the time before that, so that the work can end in time. */
const warningShare = 0.02;
/** A lease is renewed after this share of its time, */
const renewShare = 1 / 3;
/** and a renewal that failed is repeated after this one. */
const repeatShare = 1 / 20;

export interface LeaseSetup {
  readonly port: KvPort;
  readonly clock: Clock;
  readonly id: number;
  readonly ttlMs: number;
  /** When the grant was sent, by the `LeaseTime` of the clock. */
  readonly sentMs: number;
  readonly keepAlive: boolean;
  /** It needs no keeping any more. */
  readonly onEnd: (lease: Lease) => void;
}

/**
 * A lease that this client keeps alive. Keys that are put with it are deleted when it ends, because
 * it was revoked or not renewed for `ttlMs`.
 *
 * The holder gives it up a tenth of `ttlMs` early, counted from when the last successful renewal
 * was *sent*, by its own clock and including the time in which its machine slept. So neither delays
 * nor other clocks can make it believe in the lease for too long (rule R18).
 *
 * @example
 * await using lease = await client.grantLease(10_000);
 * await client.put("service/a", "10.0.0.7:80", { lease });
 * lease.lost.addEventListener("abort", () => stopWorking());
 */
export class Lease implements AsyncDisposable {
  readonly id: number;
  readonly ttlMs: number;
  readonly #setup: LeaseSetup;
  readonly #lost = new AbortController();
  readonly #time: LeaseTime;
  readonly #forgetWake: () => void;
  #deadlineMs: number;
  #endTimer: Timer | undefined;
  #renewTimer: Timer | undefined;

  constructor(setup: LeaseSetup) {
    this.#setup = setup;
    this.id = setup.id;
    this.ttlMs = setup.ttlMs;
    this.#time = LeaseTime.of(setup.clock);
    this.#deadlineMs = this.#deadlineOf(setup.sentMs);
    this.#forgetWake = this.#time.onWake(() => this.#woke());
    this.#setEnd();
    if (setup.keepAlive) this.#renewAfter(this.ttlMs * renewShare);
  }

  /**
   * Aborts shortly before the lease may end, or as soon as this process runs again if it was
   * frozen. The reason says why.
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether the lease is certainly held at this moment. */
  get isHeld(): boolean {
    return !this.#lost.signal.aborted && this.#time.nowMs() < this.#deadlineMs;
  }

  /**
   * Throws `LEASE_NOT_FOUND` unless the lease is certainly held. This works even before `lost` had
   * a chance to abort.
   */
  assertHeld(): void {
    if (this.isHeld) return;
    this.#lose(this.#expired());
    throw this.#lost.signal.reason;
  }

  /** Asks the cluster for the state of the lease, which is `undefined` if it has ended. */
  timeToLive(options?: TimeToLiveOptions): Promise<LeaseStatus | undefined> {
    return timeToLive(this.#setup.port, this.id, options);
  }

  /** Ends the lease and deletes its keys. Also resolves if it had ended before. */
  async revoke(options?: CallOptions): Promise<void> {
    checkRevoke(options);
    this.end(new EngineError("LEASE_NOT_FOUND", `lease ${this.id} was revoked by its holder`));
    try {
      await this.#setup.port.execute({ kind: "leaseRevoke", id: this.id }, options);
    } catch (error) {
      if (!isEngineError(error, "LEASE_NOT_FOUND")) throw error;
    }
  }

  /**
   * Like `revoke`, but gives up after a second or two and never rejects. The lease then ends by
   * itself.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke({ timeoutMs: RELEASE_TIMEOUT_MS }).catch(() => undefined);
  }

  /** Keeps it no longer; it ends by itself. */
  end(reason: EngineError): void {
    this.#lose(reason);
  }

  #setEnd(): void {
    this.#endTimer?.cancel();
    const warnedMs = this.#deadlineMs - this.ttlMs * warningShare;
    const delayMs = Math.max(0, warnedMs - this.#time.nowMs());
    this.#endTimer = this.#setup.clock.setTimer(delayMs, () => this.#lose(this.#expired()));
  }

  /** Its timers stood still while the machine slept. */
  #woke(): void {
    if (!this.isHeld) this.#lose(this.#expired());
    if (this.#lost.signal.aborted) return;
    this.#setEnd();
    if (this.#renewTimer === undefined) return;
    this.#renewTimer.cancel();
    void this.#renew();
  }

  #renewAfter(delayMs: number): void {
    this.#renewTimer = this.#setup.clock.setTimer(delayMs, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    this.#renewTimer = undefined;
    // After a stall this may run before the timer of the end.
    if (!this.isHeld) this.#lose(this.#expired());
    if (this.#lost.signal.aborted) return;
    const { port } = this.#setup;
    const sentMs = this.#time.nowMs();
    // No renewal takes longer than the time between two: another attempt may find a better node.
    const timeoutMs = Math.max(1, this.ttlMs * renewShare);
    const signal = this.#lost.signal;
    try {
      await port.execute({ kind: "leaseKeepAlive", id: this.id }, { timeoutMs, signal });
      this.#renewed(sentMs);
    } catch (error) {
      if (isEngineError(error, "LEASE_NOT_FOUND")) this.#lose(error);
      if (!this.#lost.signal.aborted) this.#renewAfter(this.ttlMs * repeatShare);
    }
  }

  #renewed(sentMs: number): void {
    if (this.#lost.signal.aborted) return;
    // The answer may have waited out a stall: what was lost meanwhile stays lost.
    this.#deadlineMs = this.#deadlineOf(sentMs);
    if (!this.isHeld) {
      this.#lose(this.#expired());
      return;
    }
    this.#setEnd();
    const nextMs = sentMs + this.ttlMs * renewShare - this.#time.nowMs();
    this.#renewAfter(Math.max(0, nextMs));
  }

  #lose(reason: EngineError): void {
    if (this.#lost.signal.aborted) return;
    this.#endTimer?.cancel();
    this.#renewTimer?.cancel();
    this.#forgetWake();
    this.#setup.onEnd(this);
    this.#lost.abort(reason);
  }

  #deadlineOf(sentMs: number): number {
    return sentMs + this.ttlMs * (1 - safetyShare);
  }

  #expired(): EngineError {
    const why = `lease ${this.id} was not renewed in time; somebody else may own what it protects by now`;
    return new EngineError("LEASE_NOT_FOUND", why);
  }
}

/** What a put may name as its lease. */
export const isLease = checkOf("a lease or its id", (value) => {
  // Not `instanceof`: a program may have two copies of this package.
  return typeof value === "number" || (typeof value === "object" && "assertHeld" in (value ?? {}));
});

/**
 * The lease that a put names. Throws `INVALID_REQUEST` where the key has a time to live too, and
 * `LEASE_NOT_FOUND` for a lease that may not be held any more.
 */
export function leaseIdOf(lease: Lease | number, ttlMs: number | undefined): number {
  if (ttlMs !== undefined) {
    throw new EngineError("INVALID_REQUEST", "give a key either a lease or ttlMs, not both");
  }
  if (typeof lease !== "object") return lease;
  // After a stall the local clock knows that it is too late before anybody else does (R18).
  lease.assertHeld();
  return lease.id;
}

/** What the cluster knows of a lease; `undefined` when there is none of this id. */
export async function timeToLive(
  port: KvPort,
  id: number,
  given?: TimeToLiveOptions,
): Promise<LeaseStatus | undefined> {
  checkTimeToLive(given);
  const { keys = false, ...options } = given ?? {};
  if (!Number.isSafeInteger(id) || id < 1) {
    const what = `the id of a lease is an integer, 1 or more, got ${id}`;
    throw new EngineError("INVALID_REQUEST", what);
  }
  const result = await port.query({ kind: "leaseTimeToLive", id, keys }, options);
  if (result.kind !== "lease") {
    throw new EngineError(
      "INVALID_RESPONSE",
      "the answer to a call about a lease is of another kind",
    );
  }
  if (result.ttlMs === 0) return undefined;
  const { ttlMs, remainingMs } = result;
  return { id, ttlMs, remainingMs, keys: result.keys.map((key) => new Uint8Array(key)) };
}
