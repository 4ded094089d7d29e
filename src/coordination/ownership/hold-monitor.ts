import { BusyMap } from "../../base/busy-map.ts";
import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { textOf } from "../../base/text.ts";
import type { Lease } from "../../client/api/kv/lease.ts";

/** A lock, permit or leadership. */
export interface MonitoredHold {
  /** A key that exists, and is attached to the monitor's lease. */
  readonly key: string;
  /** Called once if the key is deleted, or is detached from the lease. */
  onGone(): void;
  /** Called before each check of the key. */
  onLasting(): void;
}

export interface HoldMonitorSetup {
  readonly lease: Lease;
  readonly clock: Clock;
  /** Called if the lease itself has been revoked. */
  readonly onRevoked: (reason: EngineError) => void;
}

/** A hold is first checked when it has seen two ticks. After that, every second tick checks it. */
const tickMs = 500;
const checkTimeoutMs = 2_000;

/**
 * Notices when someone else deletes the key of a hold (rule: broken-holds). One read per second
 * covers all holds of a lease. A hold that ends within half a second causes no request.
 */
export class HoldMonitor {
  readonly #setup: HoldMonitorSetup;
  /** The holds, and for each whether it has seen a tick. */
  readonly #holds = new BusyMap<MonitoredHold, boolean>();
  #timer: Timer | undefined;
  #isChecking = false;
  #hasJustChecked = false;

  constructor(setup: HoldMonitorSetup) {
    this.#setup = setup;
  }

  add(hold: MonitoredHold): void {
    this.#holds.set(hold, false);
    this.#schedule();
  }

  /** Leaves the timer running, so that short holds need not start and cancel one each. */
  remove(hold: MonitoredHold): void {
    this.#holds.delete(hold);
  }

  /** Call this when the lease ends. */
  close(): void {
    this.#timer?.cancel();
  }

  #schedule(): void {
    const { lease, clock } = this.#setup;
    if (this.#timer !== undefined || this.#holds.size === 0 || lease.lost.aborted) return;
    this.#timer = clock.setTimer(tickMs, () => this.#tick());
  }

  #tick(): void {
    this.#timer = undefined;
    this.#schedule();
    const due: MonitoredHold[] = [];
    for (const [hold, hasSeenTick] of this.#holds.entries()) {
      if (hasSeenTick) due.push(hold);
      else this.#holds.set(hold, true);
    }
    this.#hasJustChecked = due.length > 0 && !this.#hasJustChecked && !this.#isChecking;
    if (this.#hasJustChecked) void this.#check(due);
  }

  /** Judges only `due`, because the key of a later hold may be newer than the response. */
  async #check(due: readonly MonitoredHold[]): Promise<void> {
    for (const hold of due) hold.onLasting();
    this.#isChecking = true;
    const keys = await this.#readKeys();
    this.#isChecking = false;
    if (keys === undefined) return;
    for (const hold of due) if (!keys.has(hold.key) && this.#holds.delete(hold)) hold.onGone();
  }

  /** Resolves to `undefined` if the lease has ended, or if its keys cannot be read now. */
  async #readKeys(): Promise<ReadonlySet<string> | undefined> {
    const { lease, onRevoked } = this.#setup;
    const bounds = { timeoutMs: checkTimeoutMs, signal: lease.lost };
    try {
      const status = await lease.timeToLive({ keys: true, consistency: "linearizable", ...bounds });
      if (status !== undefined) return new Set(status.keys.map((key) => textOf(key)));
      onRevoked(new EngineError("LEASE_NOT_FOUND", `lease ${lease.id} was revoked or has expired`));
    } catch (error) {
      // The next check tries again. If the store stays unreachable, the lease ends the holds.
      if (!isEngineError(error)) throw error;
    }
    return undefined;
  }
}
