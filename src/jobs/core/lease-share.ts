import { setMaxListeners } from "node:events";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import { Cancellation } from "../../base/timing/cancellation.ts";
import { abortable, sleep } from "../../base/timing/sleep.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { Lease } from "../../client/api/kv/lease.ts";
import { RELEASE_TIMEOUT_MS } from "../../client/api/kv/release.ts";
import { txnParts } from "../../client/api/kv/txn-steps.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { retryBackoff } from "../../coordination/internal/retry-backoff.ts";
import { settlesWithin } from "../../coordination/internal/waiting.ts";
import { internalsOf } from "../../coordination/recipe-ports.ts";

/** The kind of lease that a worker needs. Workers with equal terms share one. */
export interface LeaseTerms {
  readonly ttlMs: number;
  /** Whether the lease lasts while the event loop is blocked, if the engine can arrange that. */
  readonly outlastsBlocks: boolean;
}

/** A lease holds 1,000 keys, and a share has up to two. */
const sharesMax = 400;

/** One lease, from its grant until its last share has left. */
class CommonLease {
  readonly granted: Promise<Lease>;
  /** The shares that have not left, including those that wait for the grant. */
  users = 0;
  issued = 0;
  /** Whether new shares must use another lease. */
  isRetired = false;

  constructor(owner: EngineClient, { ttlMs, outlastsBlocks }: LeaseTerms) {
    this.granted = owner.grantLease(ttlMs).then((lease) => {
      if (outlastsBlocks) lease.outlastBlocks();
      setMaxListeners(Number.POSITIVE_INFINITY, lease.lost);
      lease.lost.addEventListener("abort", () => this.#retire(), { once: true });
      return lease;
    });
    // Each user gets the error too.
    this.granted.catch(() => this.#retire());
  }

  /** Returns whether that was the last user, which must revoke the lease. */
  leave(): boolean {
    invariant(this.users > 0, "a lease was left more often than it was entered");
    this.users -= 1;
    if (this.users === 0) this.#retire();
    return this.users === 0;
  }

  #retire(): void {
    this.isRetired = true;
  }
}

const currentLeases = new WeakMap<EngineClient, Map<string, CommonLease>>();

/**
 * A worker's share of the lease that all workers of an engine or remote client renew together. To the
 * worker it is a lease of its own: its keys end with the share.
 */
export class LeaseShare {
  /** Unique in the store. */
  readonly id: string;
  readonly #owner: EngineClient;
  readonly #common: CommonLease;
  readonly #lease: Lease;
  readonly #lost = new AbortController();
  /** Follows `lost`, and costs a call much less. Only our own clients accept it. */
  readonly lostCheaply = new Cancellation();
  /** The share's keys, each with its put, which has settled once the promise resolves. */
  readonly #keys = new Map<string, Promise<unknown>>();
  #left: Promise<void> | undefined;

  private constructor(owner: EngineClient, common: CommonLease, lease: Lease) {
    this.id = `${lease.id.toString(36)}_${(++common.issued).toString(36)}`;
    this.#owner = owner;
    this.#common = common;
    this.#lease = lease;
    // Each of a worker's writes listens.
    setMaxListeners(Number.POSITIVE_INFINITY, this.#lost.signal);
    if (lease.lost.aborted) this.#onLeaseLost();
    else lease.lost.addEventListener("abort", this.#onLeaseLost);
  }

  /** Takes a share, after granting a lease if there is none. The caller must call `leave`. */
  static async take(
    client: EngineClient,
    terms: LeaseTerms,
    signal?: AbortSignal,
  ): Promise<LeaseShare> {
    const owner = internalsOf(client).leaseOwner ?? client;
    const leases = currentLeases.get(owner) ?? new Map<string, CommonLease>();
    currentLeases.set(owner, leases);
    const name = `${terms.ttlMs} ${terms.outlastsBlocks}`;
    const known = leases.get(name);
    const isOpen = known !== undefined && !known.isRetired && known.users < sharesMax;
    const common = isOpen ? known : new CommonLease(owner, terms);
    leases.set(name, common);
    common.users += 1;
    try {
      return new LeaseShare(owner, common, await abortable(common.granted, signal));
    } catch (error) {
      if (common.leave()) void common.granted.then(revoke, () => undefined);
      throw error;
    }
  }

  /** Aborts before the share's keys can disappear. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether the share is certain to be held right now. */
  get isHeld(): boolean {
    return !this.lostCheaply.aborted && this.#lease.isHeld;
  }

  /** Writes a key that ends with the share. Throws `LEASE_NOT_FOUND` if that has ended. */
  async put(key: string, value: string): Promise<void> {
    if (this.lost.aborted) throw new EngineError("LEASE_NOT_FOUND", "the worker's lease has ended");
    const put = this.#owner.put(key, value, { lease: this.#lease });
    const settled = put.catch((error: unknown) => {
      if (isEngineError(error, "LEASE_NOT_FOUND")) this.#lease.end(error);
      // A put that arrives after its delete would leave a key behind for as long as the lease lasts.
      else if (isEngineError(error) && error.outcome === "unknown") this.#common.isRetired = true;
    });
    this.#keys.set(key, settled);
    await put;
  }

  /** Aborts `lost`. The keys stay until `leave` is called. */
  end(reason: unknown): void {
    this.#lost.abort(reason);
    this.lostCheaply.cancel(reason);
  }

  /** Ends the share and removes its keys. Waits for that at most 1.5 seconds, and never rejects. */
  leave(): Promise<void> {
    this.#left ??= this.#leave();
    return this.#left;
  }

  readonly #onLeaseLost = (): void => this.end(this.#lease.lost.reason);

  async #leave(): Promise<void> {
    this.end(new EngineError("LEASE_NOT_FOUND", "the worker has given up its lease"));
    this.#lease.lost.removeEventListener("abort", this.#onLeaseLost);
    if (this.#common.leave()) return await revoke(this.#lease);
    const clock = AbstractKvClient.clockOf(this.#owner);
    await settlesWithin(clock, this.#deleteKeys(), RELEASE_TIMEOUT_MS);
  }

  /** Keeps trying for as long as the lease is renewed, because the worker's jobs wait for this. */
  async #deleteKeys(): Promise<void> {
    await Promise.all(this.#keys.values());
    const steps = [...this.#keys.keys()].map((keys) => ({ kind: "delete", keys }) as const);
    const clock = AbstractKvClient.clockOf(this.#owner);
    const backoff = retryBackoff(clock);
    const { lost: signal } = this.#lease;
    while (steps.length > 0 && !signal.aborted) {
      try {
        await this.#owner.txn().of(txnParts([], steps)).commit({ signal });
        return;
      } catch (error) {
        if (signal.aborted) return;
        // Only the end of the lease can remove the keys now. Its other users register again.
        if (!isPassing(error)) return await revoke(this.#lease);
        await sleep(clock, backoff.nextMs(), { signal }).catch(() => undefined);
      }
    }
  }
}

function revoke(lease: Lease): Promise<void> {
  return lease[Symbol.asyncDispose]();
}
