import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { checkOf, isBoolean, isNumber } from "../arguments/checks.ts";
import { declareOptions } from "../arguments/declare-call.ts";
import { checkNoOptions } from "../arguments/no-options.ts";
import { CALL_CHECKS, type CallOptions, READ_CHECKS, type ReadOptions } from "../client-types.ts";
import { restacked, traced } from "../traced.ts";
import type { KvPort } from "./kv-port.ts";
import { LeaseTime } from "./lease-time.ts";
import { RELEASE_TIMEOUT_MS } from "./release.ts";
import type { StandbyRenewal } from "./standby.ts";

/** The status of a lease. */
export interface LeaseStatus {
  readonly id: number;
  /** The lease's TTL in milliseconds, counted from each renewal. */
  readonly ttlMs: number;
  /** The remaining TTL in milliseconds of cluster time. */
  readonly remainingMs: number;
  /** The keys attached to the lease. Empty unless requested with the `keys` option. */
  readonly keys: readonly Uint8Array[];
}

/** Options for `grantLease`. */
export interface GrantOptions extends CallOptions {
  /**
   * The id for the new lease. The call rejects with `LEASE_EXISTS` if the id is in use.
   * @defaultValue chosen by the store
   */
  readonly id?: number;
  /**
   * Whether the client renews the lease until it is revoked or the client is closed.
   * @defaultValue true
   */
  readonly keepAlive?: boolean;
}

/** Options for `timeToLive`. */
export interface TimeToLiveOptions extends ReadOptions {
  /**
   * Whether to also list the attached keys.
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

/** Safety margin, as a fraction of the TTL, by which the holder expires a lease early. */
const safetyFraction = 0.1;
/**
 * Fraction of the TTL by which `lost` aborts ahead of the deadline, so that work can stop in time.
 */
const warningFraction = 0.02;
/** A lease is renewed after this fraction of its TTL. */
const renewFraction = 1 / 3;
/** A failed renewal is retried after this fraction of the TTL. */
const retryFraction = 1 / 20;
/** For how many TTLs a client tries to revoke a lease that it has given up. */
const revokeTtls = 3;

export interface LeaseSetup {
  readonly port: KvPort;
  readonly clock: Clock;
  readonly id: number;
  readonly ttlMs: number;
  /** When the grant request was sent, according to `LeaseTime`. */
  readonly sentMs: number;
  readonly keepAlive: boolean;
  /** Whether the store chose the id, which is then never reused. */
  readonly hasUniqueId?: boolean;
  /** @internal */
  readonly standby?: StandbyRenewal | undefined;
  /** Called once the client has nothing more to send for the lease. */
  readonly onEnd: (lease: Lease) => void;
}

/**
 * A lease that this client keeps alive. Keys attached to it are deleted when it is revoked or goes
 * `ttlMs` without a renewal.
 *
 * The client considers the lease lost after 90% of `ttlMs`, measured from when the last successful
 * renewal was *sent*. It uses its own clock and counts time spent in system suspend, so neither
 * network delays nor clock skew can make it trust the lease for too long.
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
  /** The later of when the last successful renewal was sent and the last counted pause ended. */
  #countedUntilMs: number;
  /** Whether a renewal without a response may still reach the cluster. */
  #isRenewalInDoubt = false;
  #revokeTimer: Timer | undefined;

  constructor(setup: LeaseSetup) {
    this.#setup = setup;
    this.id = setup.id;
    this.ttlMs = setup.ttlMs;
    this.#time = LeaseTime.of(setup.clock);
    this.#deadlineMs = this.#deadlineOf(setup.sentMs);
    this.#countedUntilMs = setup.sentMs;
    this.#forgetWake = this.#time.onWake(() => this.#onWake());
    setup.standby?.renewed(this.#deadlineMs - this.#time.nowMs());
    this.#scheduleExpiry();
    if (setup.keepAlive) this.#renewInTime(setup.sentMs);
  }

  /**
   * Aborts shortly before the lease could expire or, if the process was frozen, as soon as it
   * resumes. The abort reason gives the cause.
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether the lease is guaranteed to be held right now. */
  get isHeld(): boolean {
    return !this.#lost.signal.aborted && this.#lastsLongerThan(0);
  }

  /**
   * Keeps the lease while this process blocks its event loop, if the engine can do that
   * (rule: standby-renewals).
   * @internal
   */
  outlastBlocks(): void {
    this.#setup.standby?.outlastBlocks();
  }

  /** Throws `LEASE_NOT_FOUND` if the lease may have expired, even before `lost` fires. */
  assertHeld(...extra: []): void {
    checkNoOptions("assertHeld", extra);
    if (this.isHeld) return;
    this.#expire();
    throw restacked(this.#lost.signal.reason);
  }

  /** Fetches the lease's status from the cluster, or `undefined` if the lease has ended. */
  timeToLive(options?: TimeToLiveOptions): Promise<LeaseStatus | undefined> {
    return timeToLive(this.#setup.port, this.id, options);
  }

  /** Revokes the lease and deletes its keys. Succeeds even if the lease has already ended. */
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
   * Like `revoke`, but times out after 1.5 seconds and never rejects. If revoking fails, the lease
   * expires on its own.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke({ timeoutMs: RELEASE_TIMEOUT_MS }).catch(() => undefined);
  }

  /** Stops renewing the lease and lets it expire. */
  end(reason: EngineError): void {
    const isRevokePending = this.#revokeTimer !== undefined;
    this.#revokeTimer?.cancel();
    this.#revokeTimer = undefined;
    if (isRevokePending) this.#setup.onEnd(this);
    this.#lose(reason);
  }

  /**
   * Moves the deadline back by a period in which cluster time is known to have stood still
   * (rule: takeover-pause). A lease that is already lost stays lost.
   * @internal
   */
  extendByPause(startedAgoMs: number, endedAgoMs: number): void {
    if (!this.isHeld) return;
    const nowMs = this.#time.nowMs();
    const endMs = nowMs - endedAgoMs;
    const pauseMs = endMs - Math.max(nowMs - startedAgoMs, this.#countedUntilMs);
    if (pauseMs <= 0) return;
    this.#countedUntilMs = endMs;
    this.#deadlineMs += pauseMs;
    this.#scheduleExpiry();
  }

  /** Counts standby renewals only if it must, because asking for them reads another clock. */
  #lastsLongerThan(ms: number): boolean {
    const nowMs = this.#time.nowMs();
    if (nowMs + ms < this.#deadlineMs) return true;
    const leftMs = this.#setup.standby?.leftMs ?? 0;
    if (leftMs <= ms) return false;
    this.#deadlineMs = nowMs + leftMs;
    this.#scheduleExpiry();
    return true;
  }

  #scheduleExpiry(): void {
    this.#endTimer?.cancel();
    const warningMs = this.ttlMs * warningFraction;
    const delayMs = Math.max(0, this.#deadlineMs - warningMs - this.#time.nowMs());
    this.#endTimer = this.#setup.clock.setTimer(delayMs, () => {
      // Twice the warning, because a timer can fire a little early.
      if (!this.#lastsLongerThan(2 * warningMs)) this.#expire();
      else this.#scheduleExpiry();
    });
  }

  /** Handles a resume from system suspend, during which the lease's timers did not advance. */
  #onWake(): void {
    if (!this.isHeld) this.#expire();
    if (this.#lost.signal.aborted) return;
    this.#scheduleExpiry();
    if (this.#renewTimer === undefined) return;
    this.#renewTimer.cancel();
    void this.#renew();
  }

  #renewAfter(delayMs: number): void {
    this.#renewTimer = this.#setup.clock.setTimer(delayMs, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    this.#renewTimer = undefined;
    // After a process stall, this may run before the expiry timer fires.
    if (!this.isHeld) this.#expire();
    if (this.#lost.signal.aborted) return;
    const { port } = this.#setup;
    const sentMs = this.#time.nowMs();
    // Time out after one renewal interval, because a retry may reach a healthier node.
    const timeoutMs = Math.max(1, this.ttlMs * renewFraction);
    const signal = this.#lost.signal;
    this.#isRenewalInDoubt = true;
    try {
      await port.execute({ kind: "leaseKeepAlive", id: this.id }, { timeoutMs, signal });
      this.#renewed(sentMs);
    } catch (error) {
      if (isEngineError(error, "LEASE_NOT_FOUND")) this.#lose(error);
      if (!this.#lost.signal.aborted) this.#renewAfter(this.ttlMs * retryFraction);
    }
  }

  #renewed(sentMs: number): void {
    if (this.#lost.signal.aborted) return;
    // A lease that expired while this response was delayed stays lost.
    this.#deadlineMs = this.#deadlineOf(sentMs);
    this.#countedUntilMs = sentMs;
    const leftMs = this.#deadlineMs - this.#time.nowMs();
    if (!this.isHeld) {
      this.#expire();
      return;
    }
    this.#isRenewalInDoubt = false;
    this.#setup.standby?.renewed(leftMs);
    this.#scheduleExpiry();
    this.#renewInTime(sentMs);
  }

  /** Counts from when the grant or renewal was sent, since its response may have taken most of the TTL. */
  #renewInTime(sentMs: number): void {
    const nextMs = sentMs + this.ttlMs * renewFraction - this.#time.nowMs();
    this.#renewAfter(Math.max(0, nextMs));
  }

  /**
   * Gives up a lease that was not renewed in time. A late renewal could still extend it by a whole
   * TTL with nobody holding it, so it is revoked when it would have expired without that renewal.
   * Revoking it sooner would cut short the time that its work has to stop.
   */
  #expire(): void {
    if (this.#lost.signal.aborted) return;
    if (this.#isRenewalInDoubt && this.#setup.hasUniqueId) {
      const expiryMs = this.#deadlineMs + this.ttlMs * safetyFraction;
      this.#revokeAt(expiryMs, Math.max(expiryMs, this.#time.nowMs()) + revokeTtls * this.ttlMs);
    }
    this.#lose(this.#expired());
  }

  #revokeAt(atMs: number, untilMs: number): void {
    const { port, clock } = this.#setup;
    const attempt = async (): Promise<void> => {
      const timeoutMs = Math.max(1, this.ttlMs * renewFraction);
      const isOver = await port.execute({ kind: "leaseRevoke", id: this.id }, { timeoutMs }).then(
        () => true,
        (error: unknown) =>
          isEngineError(error, "LEASE_NOT_FOUND") || isEngineError(error, "CLOSED"),
      );
      if (this.#revokeTimer === undefined) return;
      const nextMs = this.#time.nowMs() + this.ttlMs * retryFraction;
      if (isOver || nextMs > untilMs) this.end(this.#expired());
      else this.#revokeAt(nextMs, untilMs);
    };
    this.#revokeTimer = clock.setTimer(
      Math.max(0, atMs - this.#time.nowMs()),
      () => void attempt(),
    );
  }

  #lose(reason: EngineError): void {
    if (this.#lost.signal.aborted) return;
    this.#endTimer?.cancel();
    this.#renewTimer?.cancel();
    this.#forgetWake();
    this.#setup.standby?.end();
    if (this.#revokeTimer === undefined) this.#setup.onEnd(this);
    this.#lost.abort(reason);
  }

  #deadlineOf(sentMs: number): number {
    return sentMs + this.ttlMs * (1 - safetyFraction);
  }

  #expired(): EngineError {
    const why = `lease ${this.id} was not renewed in time; another client may now own what it protects`;
    return new EngineError("LEASE_NOT_FOUND", why);
  }
}

/** Accepts a `Lease` or a lease id. */
export const isLease = checkOf("a lease or its id", (value) => {
  // Avoid `instanceof`, because a program may load two copies of this package.
  return typeof value === "number" || (typeof value === "object" && "assertHeld" in (value ?? {}));
});

/**
 * Returns the lease id for a put. Throws `INVALID_REQUEST` if `ttlMs` is also set, and
 * `LEASE_NOT_FOUND` if the lease may have expired.
 */
export function leaseIdOf(lease: Lease | number, ttlMs: number | undefined): number {
  if (ttlMs !== undefined) {
    throw new EngineError("INVALID_REQUEST", "lease and ttlMs cannot be combined");
  }
  if (typeof lease !== "object") return lease;
  // After a process stall, the local clock detects expiry before the cluster does
  // (rule: lock-fencing).
  lease.assertHeld();
  return lease.id;
}

/** Fetches the status of a lease, or `undefined` if it does not exist. */
export async function timeToLive(
  port: KvPort,
  id: number,
  given?: TimeToLiveOptions,
): Promise<LeaseStatus | undefined> {
  checkTimeToLive(given);
  const { keys = false, ...options } = given ?? {};
  if (!Number.isSafeInteger(id) || id < 1) {
    const what = `lease id must be a positive integer, got ${id}`;
    throw new EngineError("INVALID_REQUEST", what);
  }
  const result = await traced(port.query({ kind: "leaseTimeToLive", id, keys }, options), options);
  if (result.kind !== "lease") {
    throw new EngineError("INVALID_RESPONSE", "unexpected response type for a lease TTL request");
  }
  if (result.ttlMs === 0) return undefined;
  const { ttlMs, remainingMs } = result;
  return { id, ttlMs, remainingMs, keys: result.keys.map((key) => new Uint8Array(key)) };
}
