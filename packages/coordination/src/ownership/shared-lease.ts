import type { Lease } from "@d-engine/client";
import type { Clock, EngineError, Timer } from "@d-engine/core";

/** Maximum locks and withdrawal markers per lease, well below the limit on keys per lease. */
const usesMax = 400;
const marksMax = 400;

export interface SharedLeaseSetup {
  readonly lease: Lease;
  readonly clock: Clock;
  /** Called when the lease stops accepting new locks. */
  readonly onRetired: (ownership: SharedLease) => void;
}

/**
 * A lease shared by several of a client's locks, which are therefore renewed together and lost
 * together. It is revoked after being idle for one TTL.
 */
export class SharedLease {
  readonly lease: Lease;
  readonly #setup: SharedLeaseSetup;
  readonly #lostListeners = new Set<() => void>();
  #uses = 0;
  #marks = 0;
  #issued = 0;
  #isRetired = false;
  #idleTimer: Timer | undefined;

  constructor(setup: SharedLeaseSetup) {
    this.#setup = setup;
    this.lease = setup.lease;
    // Use a single abort listener, because there can be hundreds of holders.
    this.lease.lost.addEventListener("abort", () => this.#onLost(), { once: true });
    this.#awaitUse();
  }

  /** Whether the lease has capacity for another lock. */
  get hasRoom(): boolean {
    return !this.#isRetired && this.lease.isHeld && this.#uses < usesMax && this.#marks < marksMax;
  }

  /** Increments the use count. Call `leave` to decrement it. */
  enter(): void {
    this.#uses += 1;
    this.#idleTimer?.cancel();
  }

  leave(): void {
    this.#uses -= 1;
    if (this.#uses > 0 || this.lease.lost.aborted) return;
    if (this.#isRetired) this.#revoke();
    else this.#awaitUse();
  }

  /** Returns a cluster-wide unique ID. Lease IDs are never reused. */
  newId(): string {
    this.#issued += 1;
    return `${this.lease.id.toString(16).padStart(14, "0")}-${this.#issued.toString(36)}`;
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
    if (this.#uses === 0) this.#revoke();
  }

  /** Ends the lease because the cluster reported that it is gone. */
  end(reason: EngineError): void {
    this.lease.end(reason);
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
    if (this.lease.lost.aborted) {
      listener();
      return () => undefined;
    }
    this.#lostListeners.add(listener);
    return () => this.#lostListeners.delete(listener);
  }

  #onLost(): void {
    this.#idleTimer?.cancel();
    this.#isRetired = true;
    this.#setup.onRetired(this);
    const listeners = [...this.#lostListeners];
    this.#lostListeners.clear();
    for (const listener of listeners) listener();
  }

  #awaitUse(): void {
    this.#idleTimer = this.#setup.clock.setTimer(this.lease.ttlMs, () => this.retire());
  }

  #revoke(): void {
    // Even if the revoke never reaches the cluster, renewals stop and the lease expires.
    this.lease.revoke().catch(() => undefined);
  }
}
