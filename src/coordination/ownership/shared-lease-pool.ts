import { EngineError } from "../../base/errors.ts";
import type { CancelSignal } from "../../base/ports/cancel-signal.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { abortable } from "../../base/timing/sleep.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { Lease } from "../../client/api/kv/lease.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { internalsOf } from "../recipe-ports.ts";
import { SharedLease } from "./shared-lease.ts";

/** Default time in milliseconds after which a dead process's holds pass to the next waiter. */
export const TTL_MS_DEFAULT = 10_000;

const ttlMsMin = 1_000;
const ttlMsMax = 24 * 3_600_000;

/** A client's leases with a given TTL. Usually all of the client's locks share one lease. */
export class SharedLeasePool {
  readonly #client: CoordinationClient;
  readonly #ttlMs: number;
  /** The idle leases of all clients of the engine, so that a client per request needs no grant. */
  readonly #idle: Set<SharedLease>;
  #current: SharedLease | undefined;
  #granting: Promise<void> | undefined;

  constructor(client: CoordinationClient, ttlMs: number, idle = new Set<SharedLease>()) {
    this.#client = client;
    this.#ttlMs = ttlMs;
    this.#idle = idle;
  }

  /** Acquires a reference to a live lease, granting one if needed. Rejects if the grant fails. */
  async enter(signal: CancelSignal): Promise<SharedLease> {
    for (;;) {
      const ownership = this.enterNow(signal);
      if (ownership !== undefined) return ownership;
      // Do not pass the caller's signal, because other callers share this grant.
      this.#granting ??= this.#grant().finally(() => {
        this.#granting = undefined;
      });
      await abortable(this.#granting, signal);
    }
  }

  /** Like `enter`, but returns `undefined` instead of granting a lease. */
  enterNow(signal: CancelSignal): SharedLease | undefined {
    signal.throwIfAborted();
    for (;;) {
      const [ownership] = this.#current?.isOpenTo(this.#client) ? [this.#current] : this.#idle;
      this.#current = undefined;
      if (ownership === undefined) return undefined;
      this.#idle.delete(ownership);
      if (ownership.hasRoom) {
        this.#current = ownership;
        ownership.enter(this.#client);
        return ownership;
      }
      // The lease is full, or expired while the process was suspended. Retire it to get a new one.
      ownership.retire();
    }
  }

  async #grant(): Promise<void> {
    const owner = internalsOf(this.#client).leaseOwner ?? this.#client;
    const lease = await owner.grantLease(this.#ttlMs);
    const granted = newSharedLease(lease, AbstractKvClient.clockOf(owner), this.#idle);
    this.#current ??= granted;
  }
}

/** Not a method, because the callbacks would keep the pool and its client alive. */
function newSharedLease(lease: Lease, clock: Clock, idle: Set<SharedLease>): SharedLease {
  return new SharedLease({
    lease,
    clock,
    onIdle: (ownership) => idle.add(ownership),
    onRetired: (ownership) => idle.delete(ownership),
  });
}

const idleOfOwner = new WeakMap<CoordinationClient, Map<number, Set<SharedLease>>>();
const ofClient = new WeakMap<CoordinationClient, Map<number, SharedLeasePool>>();

/**
 * Returns the leases that back the locks of `client`.
 *
 * @throws EngineError `INVALID_REQUEST` if the TTL is out of range
 */
export function leasePoolOf(client: CoordinationClient, ttlMs = TTL_MS_DEFAULT): SharedLeasePool {
  checkLeaseTtl(ttlMs);
  return entryOf(ofClient, client, ttlMs, () => {
    const owner = internalsOf(client).leaseOwner ?? client;
    const idle = entryOf(idleOfOwner, owner, ttlMs, () => new Set<SharedLease>());
    return new SharedLeasePool(client, ttlMs, idle);
  });
}

/** Returns the TTL for a recipe's lease, or throws `INVALID_REQUEST` if it is out of range. */
export function checkLeaseTtl(ttlMs = TTL_MS_DEFAULT): number {
  if (Number.isInteger(ttlMs) && ttlMs >= ttlMsMin && ttlMs <= ttlMsMax) return ttlMs;
  throw new EngineError(
    "INVALID_REQUEST",
    `ttlMs must be an integer from ${ttlMsMin} to ${ttlMsMax}, got ${ttlMs}`,
  );
}

function entryOf<Entry>(
  byClient: WeakMap<CoordinationClient, Map<number, Entry>>,
  client: CoordinationClient,
  ttlMs: number,
  create: () => Entry,
): Entry {
  const known = byClient.get(client)?.get(ttlMs);
  if (known !== undefined) return known;
  const byTtl = byClient.get(client) ?? new Map<number, Entry>();
  byClient.set(client, byTtl);
  const entry = create();
  byTtl.set(ttlMs, entry);
  return entry;
}
