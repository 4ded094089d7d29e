import { isEngineError } from "../../base/errors.ts";
import { Cancellation } from "../../base/timing/cancellation.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { spread } from "../../coordination/internal/retry-backoff.ts";
import { EXCHANGE_ENTRIES_MAX } from "../../wire/codec/exchange.ts";
import type { Membership, Presence } from "../core/presence.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { Chore } from "./chore.ts";
import type { Claimer, Traded } from "./claimer.ts";
import { type Claim, findUnheardClaims } from "./claims.ts";

export interface IntakeSetup {
  readonly store: QueueStore;
  readonly presence: Presence;
  readonly claimer: Claimer;
  readonly running: { readonly size: number; values(): readonly { readonly claim: Claim }[] };
  /** How many jobs may be claimed now. It must be 0 while an exchange of the worker is in flight. */
  readonly wanted: () => number;
  readonly onClaims: (claims: readonly Claim[], lost: number) => void;
  /** Called when a full store keeps jobs from starting. */
  readonly onHeldBack: (refusal: unknown) => void;
  /** Called after each request. */
  readonly onSettled: () => void;
  readonly onError: (error: unknown) => void;
}

/** After a transaction has lost all its jobs, the next follows within about this time. */
const lostPauseMs = 10;
/** No event reports free space, so a worker whose jobs wait for it asks this often. */
const fullPauseMs = 1_000;
const withdrawn = new Error("the worker has stopped waiting");

/**
 * Claims jobs for a worker that has no attempt to end. It waits for them at the leader, outside any
 * session, so it also finds out what a request without a response has done (rule: waiting-exchange).
 */
export class Intake {
  /** The most jobs that one request ends or claims. */
  batch = EXCHANGE_ENTRIES_MAX;
  readonly #setup: IntakeSetup;
  readonly #chore: Chore;
  #isAsking = false;
  /** The registration for which jobs may be claimed that the worker has not heard of. */
  #doubted: Membership | undefined;
  /** Ends a long wait. */
  #withdrawal = new Cancellation();

  constructor(setup: IntakeSetup) {
    this.#setup = setup;
    this.#chore = new Chore(setup.store.clock, () => this.#ask(), setup.onError);
  }

  get isAsking(): boolean {
    return this.#isAsking;
  }

  get isInDoubt(): boolean {
    return this.#doubted !== undefined && !this.#doubted.lease.lost.aborted;
  }

  /** Asks for jobs if that can be of use. */
  request(): void {
    this.#chore.request();
  }

  /** Ends the wait at the leader, if there is one. */
  withdraw(): void {
    this.#withdrawal.cancel(withdrawn);
    this.#withdrawal = new Cancellation();
  }

  stop(): void {
    this.#chore.stop();
    this.withdraw();
  }

  /** Starts the jobs that an exchange has claimed. */
  take(membership: Membership, traded: Traded): void {
    let claims: Claim[] | undefined;
    try {
      claims = traded.claims();
    } catch (error) {
      this.#setup.onError(error);
    }
    if (claims === undefined) this.#doubted = membership;
    else this.#setup.onClaims(claims, 0);
  }

  /** Returns whether an exchange was refused in a way that calls for transactions instead. */
  fallsBack(error: unknown): boolean {
    const { claimer } = this.#setup;
    if (!claimer.support.refused(error)) return false;
    this.#shrinkAfter(error);
    claimer.useTxnOnce();
    return true;
  }

  async #ask(): Promise<void> {
    const { presence, claimer, running, wanted, onSettled } = this.#setup;
    const { membership } = presence;
    if (membership === undefined) return;
    try {
      if (this.#doubted === membership) await this.#settleDoubt(membership);
      const count = Math.min(this.batch, wanted());
      const waitsLong = running.size === 0 && presence.workers === 1 && claimer.mayWaitLong;
      if (count === 0 || !membership.lease.isHeld || !claimer.shouldAsk(waitsLong)) return;
      this.#isAsking = true;
      if (claimer.needsTxn) await this.#claimByTxn(membership, count);
      else await this.#wait(membership, count, waitsLong);
    } catch (error) {
      if (!membership.lease.lost.aborted) throw error;
    } finally {
      this.#isAsking = false;
      onSettled();
    }
  }

  async #wait(membership: Membership, count: number, isLong: boolean): Promise<void> {
    const { claimer } = this.#setup;
    const signal = isLong ? this.#withdrawal : undefined;
    try {
      this.take(membership, await claimer.wait(membership, count, signal));
    } catch (error) {
      if (!isRefused(error) || signal?.aborted) this.#doubted = membership;
      else if (!this.fallsBack(error)) throw error;
    }
    this.request();
  }

  async #claimByTxn(membership: Membership, count: number): Promise<void> {
    const { store, claimer, onClaims } = this.#setup;
    try {
      const { claims, lost, refusal } = await claimer.claimByTxn(membership, count);
      onClaims(claims, lost);
      if (refusal !== undefined) {
        this.#setup.onHeldBack(refusal);
        return this.#chore.request(fullPauseMs);
      }
      const isBeaten = lost > 0 && claims.length === 0;
      this.#chore.request(isBeaten ? lostPauseMs * spread(store.clock.nowMs()) : 0);
    } catch (error) {
      if (this.#shrinkAfter(error)) return this.request();
      // The error may also come from decoding the claimed jobs, after the commit.
      const isAboutData =
        isEngineError(error, "INVALID_RESPONSE") || isEngineError(error, "VERSION_MISMATCH");
      if (!isRefused(error) || isAboutData) this.#doubted = membership;
      throw error;
    }
  }

  async #settleDoubt(membership: Membership): Promise<void> {
    const { store, presence, claimer, running, onClaims } = this.#setup;
    // Such a job's permit is unknown and may have run out, so the job is handed back.
    const permit = claimer.config.rate === null ? undefined : { key: undefined, startByMs: -1 };
    try {
      const claims = await findUnheardClaims(store, membership, running.values(), permit);
      this.#doubted = undefined;
      claimer.reset();
      onClaims(claims, 0);
    } catch (error) {
      if (isPassing(error) || membership.lease.lost.aborted) throw error;
      // Ending the lease frees the jobs.
      presence.abandon(membership, "the worker cannot read its claims");
      this.#setup.onError(error);
    }
  }

  /** The store may be configured for smaller transactions. */
  #shrinkAfter(error: unknown): boolean {
    if (!isEngineError(error, "INVALID_REQUEST") || this.batch === 1) return false;
    this.batch = Math.ceil(this.batch / 4);
    return true;
  }
}

export function isRefused(error: unknown): boolean {
  return isEngineError(error) && error.outcome === "rejected";
}
