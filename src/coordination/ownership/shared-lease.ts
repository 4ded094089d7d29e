import { setMaxListeners } from "node:events";
import { BusyMap } from "../../base/busy-map.ts";
import { EngineError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Lease } from "../../client/api/kv/lease.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import type { Handover } from "../queue/handover.ts";
import { internalsOf } from "../recipe-ports.ts";
import { HoldMonitor } from "./hold-monitor.ts";
import { processLabel } from "./process-label.ts";

/** Maximum locks and withdrawal markers per lease. With two keys per lock, that is a full lease. */
const usesMax = 400;
const marksMax = 200;

export interface SharedLeaseSetup {
  readonly lease: Lease;
  readonly clock: Clock;
  /** Called when the lease stops accepting new locks. */
  readonly onRetired: (ownership: SharedLease) => void;
  /** Called when the last lock has left, unless the lease is retired. */
  readonly onIdle: (ownership: SharedLease) => void;
}

/**
 * A lease shared by several of a client's locks, which are therefore renewed together and lost
 * together. While it is idle, any client of the same engine may take it over. It is revoked after
 * being idle for one TTL.
 */
export class SharedLease {
  readonly lease: Lease;
  /** The queue entries that this lease holds, by key. */
  readonly entries = new BusyMap<string, Handover>();
  readonly monitor: HoldMonitor;
  /** Equal to `lease.lost.aborted`, but cheaper. */
  isLost: boolean;
  readonly #setup: SharedLeaseSetup;
  readonly #idPrefix: string;
  readonly #lostListeners = new BusyMap<unknown, () => void>();
  #uses = 0;
  /** Locks that have left, but whose release is not durable yet. */
  #unconfirmed = 0;
  #user: CoordinationClient | undefined;
  #forgetUser: (() => void) | undefined;
  #marks = 0;
  #issued = 0;
  #isRetired = false;
  #idleTimer: Timer | undefined;
  #idleSinceMs = 0;

  constructor(setup: SharedLeaseSetup) {
    this.#setup = setup;
    this.lease = setup.lease;
    this.monitor = new HoldMonitor({ ...setup, onRevoked: (reason) => this.end(reason) });
    this.#idPrefix = `${this.lease.id.toString(16).padStart(14, "0")}-`;
    // Use a single abort listener, because there can be hundreds of holders.
    // Each of the lease's locks may listen while it retries its release.
    setMaxListeners(Number.POSITIVE_INFINITY, this.lease.lost);
    this.isLost = this.lease.lost.aborted;
    this.lease.lost.addEventListener("abort", () => this.#onLost(), { once: true });
    this.#awaitUse();
  }

  /** Whether the lease has capacity for another lock. */
  get hasRoom(): boolean {
    const hasCapacity = this.#uses + this.#unconfirmed < usesMax && this.#marks < marksMax;
    return hasCapacity && !this.#isRetired && this.lease.isHeld;
  }

  /** Whether the lease is idle or in use by `client`. */
  isOpenTo(client: CoordinationClient): boolean {
    return this.#uses === 0 || this.#user === client;
  }

  /** Increments the use count. Call `leave` to decrement it. The lease must be open to `client`. */
  enter(client: CoordinationClient): void {
    this.#uses += 1;
    if (this.#uses > 1) return;
    this.#user = client;
    this.#forgetUser = internalsOf(client).onClose?.(() => {
      const message = `lease ${this.lease.id} is no longer renewed because its client was closed`;
      this.end(new EngineError("CLOSED", message));
    });
  }

  leave(): void {
    this.#uses -= 1;
    if (this.#uses > 0) return;
    this.#forgetUser?.();
    this.#forgetUser = undefined;
    this.#user = undefined;
    if (this.#isRetired) this.#revokeIfUnused();
    else this.#awaitUse();
  }

  /** Like `leave`, but the lease is not revoked until `confirm` is called. */
  leaveUnconfirmed(): void {
    this.#unconfirmed += 1;
    this.leave();
  }

  confirm(): void {
    this.#unconfirmed -= 1;
    if (this.#isRetired) this.#revokeIfUnused();
  }

  /**
   * Returns a cluster-wide unique ID that names the current time and this process. Lease IDs are
   * never reused.
   */
  newId(): string {
    this.#issued += 1;
    const id = `${this.#idPrefix}${this.#issued.toString(36)}-${Math.floor(this.#setup.clock.wallMs())}`;
    // Only real clocks have a date shift. A simulation must not depend on where it runs.
    return this.#setup.clock.dateShiftMs === undefined ? id : id + processLabel();
  }

  /** Records that a withdrawal marker key is attached to this lease until it ends. */
  mark(): void {
    this.#marks += 1;
  }

  /** Stops accepting new locks. The lease is revoked when the last lock stops using it. */
  retire(): void {
    if (this.#isRetired) return;
    this.#isRetired = true;
    this.#setup.onRetired(this);
    this.#revokeIfUnused();
  }

  /** Ends the lease because the cluster reported that it is gone. */
  end(reason: EngineError): void {
    // A lease that was given up must still be revoked, which `end` would cancel.
    if (!this.lease.lost.aborted) this.lease.end(reason);
  }

  /** Expires the lease if its deadline has passed, even if its timer has not fired yet. */
  expireIfDue(): void {
    try {
      this.lease.assertHeld();
    } catch {
      // The holders have already been notified through `onLost`.
    }
  }

  /** Calls `listener` when the lease is lost. Returns a function that unsubscribes. */
  onLost(listener: () => void): () => void {
    if (this.isLost) {
      listener();
      return () => undefined;
    }
    this.#lostListeners.set(listener, listener);
    return () => this.#lostListeners.delete(listener);
  }

  #onLost(): void {
    this.isLost = true;
    this.monitor.close();
    this.#idleTimer?.cancel();
    this.#isRetired = true;
    this.#setup.onRetired(this);
    const listeners = this.#lostListeners.values();
    for (const listener of listeners) this.#lostListeners.delete(listener);
    for (const listener of listeners) listener();
  }

  /** The timer keeps running while the lease is in use, so that a lock need not start and cancel one. */
  #awaitUse(): void {
    const { clock, onIdle } = this.#setup;
    this.#idleSinceMs = clock.nowMs();
    this.#idleTimer ??= clock.setTimer(this.lease.ttlMs, () => this.#retireIfIdle());
    onIdle(this);
  }

  #retireIfIdle(): void {
    const { clock } = this.#setup;
    this.#idleTimer = undefined;
    if (this.#uses > 0) return;
    const leftMs = this.#idleSinceMs + this.lease.ttlMs - clock.nowMs();
    if (leftMs < 1) this.retire();
    else this.#idleTimer = clock.setTimer(leftMs, () => this.#retireIfIdle());
  }

  #revokeIfUnused(): void {
    if (this.#uses + this.#unconfirmed > 0 || this.isLost) return;
    // Even if the revoke never reaches the cluster, renewals stop and the lease expires.
    this.lease.revoke().catch(() => undefined);
  }
}

/** Reads the time from an ID or a key that ends in one. IDs before version 0.4.0 have none. */
export function timeOfId(id: string): number | undefined {
  const digits = /(?:^|\/)[0-9a-f]+-[0-9a-z]+-(\d{1,15})(?:@[^/]*)?$/.exec(id)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
