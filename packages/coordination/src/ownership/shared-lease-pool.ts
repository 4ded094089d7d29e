import { AbstractKvClient } from "@d-engine/client/internal";
import { abortable, EngineError } from "@d-engine/core";
import type { CoordinationClient } from "../coordination-client.js";
import { SharedLease } from "./shared-lease.js";

/** Default time in milliseconds after which a dead process's holds pass to the next waiter. */
export const TTL_MS_DEFAULT = 10_000;

const ttlMsMin = 1_000;
const ttlMsMax = 24 * 3_600_000;

/** A client's leases with a given TTL. Usually all of the client's locks share one lease. */
export class SharedLeasePool {
  readonly #client: CoordinationClient;
  readonly #ttlMs: number;
  #current: Promise<SharedLease> | undefined;

  constructor(client: CoordinationClient, ttlMs: number) {
    this.#client = client;
    this.#ttlMs = ttlMs;
  }

  /** Acquires a reference to a live lease, granting one if needed. Rejects if the grant fails. */
  async enter(signal: AbortSignal): Promise<SharedLease> {
    for (;;) {
      const ownership = await this.#held(signal);
      if (ownership.hasRoom) {
        ownership.enter();
        return ownership;
      }
      // The lease is full, or expired while the process was suspended. Retire it to get a new one.
      ownership.retire();
    }
  }

  #held(signal: AbortSignal): Promise<SharedLease> {
    if (this.#current === undefined) {
      // Do not pass the caller's signal, because other callers share this grant.
      const granted: Promise<SharedLease> = this.#grant(() => this.#forget(granted));
      this.#current = granted;
      granted.catch(() => this.#forget(granted));
    }
    return abortable(this.#current, signal);
  }

  async #grant(onRetired: () => void): Promise<SharedLease> {
    const lease = await this.#client.grantLease(this.#ttlMs);
    return new SharedLease({ lease, clock: AbstractKvClient.clockOf(this.#client), onRetired });
  }

  #forget(granted: Promise<SharedLease>): void {
    if (this.#current === granted) this.#current = undefined;
  }
}

const ofClient = new WeakMap<CoordinationClient, Map<number, SharedLeasePool>>();

/**
 * Returns the leases that back the locks of `client`.
 *
 * @throws EngineError `INVALID_REQUEST` if the TTL is out of range
 */
export function leasePoolOf(client: CoordinationClient, ttlMs = TTL_MS_DEFAULT): SharedLeasePool {
  if (!Number.isInteger(ttlMs) || ttlMs < ttlMsMin || ttlMs > ttlMsMax) {
    throw new EngineError(
      "INVALID_REQUEST",
      `ttlMs must be an integer from ${ttlMsMin} to ${ttlMsMax}, got ${ttlMs}`,
    );
  }
  const byTtl = ofClient.get(client) ?? new Map<number, SharedLeasePool>();
  ofClient.set(client, byTtl);
  const ownerships = byTtl.get(ttlMs) ?? new SharedLeasePool(client, ttlMs);
  byTtl.set(ttlMs, ownerships);
  return ownerships;
}
