import type { CancelSignal } from "../../base/ports/cancel-signal.ts";
import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { type Exchange, type Exchanged, exchange } from "../../client/api/kv/exchange.ts";
import { BLOCKED_MS_MAX } from "../../client/api/kv/standby.ts";
import { ExchangeSupport } from "../core/exchanges.ts";
import type { Membership } from "../core/presence.ts";
import { newOrder } from "../core/sortable.ts";
import type { Basis } from "../store/draft.ts";
import { EXTENDED, parse, type WaitingEntry } from "../store/job-record.ts";
import { parseConfig, type QueueConfig } from "../store/queue-config.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { type Claimed, claimByTxn, type Demand, readCandidates } from "./claim-by-txn.ts";
import { type Claim, claimOf, type EndedAttempt } from "./claims.ts";
import { exchangeOf, TrimPace, takeOf } from "./queue-exchange.ts";
import type { ReservePolicy } from "./reserve-policy.ts";
import { type Permits, StartWindow } from "./start-window.ts";
import type { SuspectRamp } from "./suspect-ramp.ts";

/** The result of an exchange. */
export interface Traded {
  /** For each ended attempt, whether its outcome was recorded. */
  readonly recorded: readonly boolean[];
  readonly isTrimBehind: boolean;
  /** When the exchange was sent, in milliseconds since the epoch. */
  readonly sentAt: number;
  /** Returns the new claims, or `undefined` if the response lacks some of their values. */
  readonly claims: () => Claim[] | undefined;
}

/** The attempts that an exchange ends, and those that end in the commits directly before it. */
interface Ends {
  readonly ended: readonly EndedAttempt[];
  readonly others: readonly EndedAttempt[];
}

const noEnds: Ends = { ended: [], others: [] };

interface ClaimerSetup {
  readonly reserve: ReservePolicy;
  readonly suspects: SuspectRamp;
}

/** How long the leader may hold the exchange of a queue's only worker, if that runs no job. */
const longWaitMs = 600_000;
/** A process may block or be suspended, and would then hold up jobs that another worker could run. */
const shortWaitMs = 20;
const responseTimeoutMs = 30_000;

/**
 * Claims jobs for one worker, and knows whether that is worth trying. The store picks the jobs, in the
 * exchange that also ends the attempts before them (rule: store-picks-job).
 */
export class Claimer {
  config: QueueConfig = parseConfig(undefined);
  readonly support: ExchangeSupport;
  readonly #store: QueueStore;
  readonly #reserve: ReservePolicy;
  readonly #suspects: SuspectRamp;
  readonly #startWindow = new StartWindow();
  readonly #trims = new TrimPace();
  #configRevision = 0;
  /** The newest revision that this worker has seen, and the newest that made jobs claimable. */
  #revision = 0;
  #wakeRevision = 1;
  /** The newest revision at which there was nothing to claim. */
  #dryRevision = 0;
  /** Counts the changes on this side that make the responses to earlier requests out of date. */
  #resets = 0;
  /** Whether an idle worker should wait at the leader. It does so once after each sign of work. */
  #mayWait = true;
  /** Whether a long wait has found another worker, which the watch may not have reported yet. */
  #hasCompany = false;
  /** Whether the next job is one that only a transaction can claim. */
  #isStuck = false;

  constructor(store: QueueStore, { reserve, suspects }: ClaimerSetup) {
    this.#suspects = suspects;
    this.#reserve = reserve;
    this.#store = store;
    this.support = new ExchangeSupport(store.client);
  }

  get isPaused(): boolean {
    const { isPaused, pausedUntil } = this.config;
    return isPaused || (pausedUntil !== undefined && this.#store.now() < pausedUntil);
  }

  /** The settings, and a revision that no ready job is newer than, as far as this worker knows. */
  get basis(): Basis {
    return { config: this.config, revision: Math.max(this.#revision, this.#wakeRevision) };
  }

  get needsTxn(): boolean {
    return this.#isStuck || this.#suspects.avoidsPrime || !this.support.isAvailable;
  }

  /** Whether an idle worker that knows of no other should leave its exchange at the leader. */
  get mayWaitLong(): boolean {
    return this.#mayWait && !this.#hasCompany && !this.needsTxn;
  }

  /** Whether the worker has found nothing to claim since the last wake-up. */
  get isDry(): boolean {
    return this.#dryRevision >= this.#wakeRevision;
  }

  /** Whether a worker with a free slot should ask for jobs. */
  shouldAsk(waitsLong: boolean): boolean {
    return !this.isPaused && (waitsLong || this.#dryRevision < this.#wakeRevision);
  }

  setConfig(stored: Uint8Array | undefined, revision: number): void {
    this.config = parseConfig(stored);
    this.#configRevision = revision;
    this.reset();
  }

  /** Notes that jobs may have become claimable at `revision`. */
  wake(revision: number): void {
    this.#wakeRevision = Math.max(this.#wakeRevision, revision);
  }

  /** Forgets that there was nothing to claim. */
  reset(): void {
    this.#resets += 1;
    this.#hasCompany = false;
    this.#dryRevision = 0;
  }

  /** Makes the next claim use a transaction. */
  useTxnOnce(): void {
    this.#isStuck = true;
    this.reset();
  }

  /** Ends the attempts and claims up to `count` jobs, exactly once. */
  exchange(membership: Membership, ends: Ends, count: number): Promise<Traded> {
    // Giving up would cost the worker its lease and all its jobs, so this waits as long as the lease lasts.
    const options = { signal: membership.lease.lostCheaply, timeoutMs: BLOCKED_MS_MAX };
    return this.#trade(membership, ends, count, 0, (command) =>
      this.#store.session.use((session) => exchange(session, command, options)),
    );
  }

  /**
   * Claims up to `count` jobs as soon as there are any. With a signal, it waits long, for as long as the
   * queue has no other worker. Its outcome may be unknown.
   */
  wait(membership: Membership, count: number, signal: CancelSignal | undefined): Promise<Traded> {
    const waitMs = signal === undefined ? shortWaitMs : longWaitMs;
    const options = {
      timeoutMs: waitMs + responseTimeoutMs,
      signal: signal ?? membership.lease.lostCheaply,
    };
    return this.#trade(membership, noEnds, count, waitMs, (command) =>
      exchange(this.#store.client as AbstractKvClient, command, options),
    );
  }

  /** Reads the first jobs and claims them in a transaction. */
  claimByTxn(membership: Membership, count: number): Promise<Claimed> {
    const demand = this.#demand(membership, count);
    if (!this.#reserve.isShort) return this.#claim(demand);
    return this.#reserve.claim((restriction) => this.#claim({ ...demand, ...restriction }));
  }

  async #claim(demand: Demand): Promise<Claimed> {
    const store = this.#store;
    const resets = this.#resets;
    const candidates = await readCandidates(store, demand);
    const { jobs, revision } = candidates;
    this.#revision = Math.max(this.#revision, revision);
    this.#isStuck = false;
    const isNarrowed = demand.isBegunOnly || demand.countMax !== undefined;
    if (jobs.length === 0 && resets === this.#resets && !isNarrowed) this.#dryRevision = revision;
    if (jobs.length === 0) return { claims: [], lost: 0 };
    const permits = this.#permits();
    const claims = await claimByTxn(store, demand, candidates, permits);
    permits?.onClaimed(store.clock.nowMs());
    return { claims, lost: jobs.length - claims.length };
  }

  async #trade(
    membership: Membership,
    { ended, others }: Ends,
    count: number,
    waitMs: number,
    send: (command: Exchange) => Promise<Exchanged>,
  ): Promise<Traded> {
    const store = this.#store;
    const resets = this.#resets;
    const permits = count === 0 ? undefined : this.#permits();
    const demand = this.#demand(membership, count, waitMs);
    const sentAt = store.now();
    const take = count === 0 ? undefined : takeOf(demand, sentAt, permits, waitMs === longWaitMs);
    const leavesSlots = ended.length > count || (ended.length > 0 && this.#suspects.isHolding);
    const wakes = leavesSlots && this.config.concurrency !== null;
    const { revision, detail } = await send(
      exchangeOf(store, this.basis, membership, {
        ended,
        take,
        wakes,
        waitMs,
        trimmed: this.#trims.due(others.length === 0 ? ended : [...ended, ...others]),
      }),
    );
    const { applied: recorded, isTrimBehind, taken, stop, timeMs: startedAt } = detail;
    this.#revision = Math.max(this.#revision, revision);
    if (take !== undefined && resets === this.#resets) this.#noteStop(stop, revision, waitMs);
    if (taken.length > 0) this.#reserve.isShort = false;
    const waitedMs = startedAt - (take?.timeMs ?? 0);
    if (taken.length > 0) permits?.onClaimed(store.clock.nowMs() - waitedMs);
    const claims = (): Claim[] | undefined => {
      const all: Claim[] = [];
      for (const { key: from, value, values } of taken) {
        if (values.length === 0) return undefined;
        const { id, bytes, since } = parse<WaitingEntry>(value);
        const entry = { id, bytes, worker: membership.id, knows: EXTENDED, from, startedAt };
        const permit = permits?.at(all.length, waitedMs);
        all.push(claimOf(id, { entry, token: revision }, values, membership, { permit, since }));
      }
      return all;
    };
    return { recorded, isTrimBehind, sentAt, claims };
  }

  #noteStop(stop: Exchanged["detail"]["stop"], revision: number, waitMs: number): void {
    const isDry = stop === "empty" || stop === "expired";
    // An exchange looks past only 256 suspects, and other jobs must not wait behind more.
    this.#isStuck = stop === "stuck" || (isDry && this.#suspects.isHolding);
    if (stop === "unmet" && waitMs === longWaitMs) {
      // If another condition has failed, the short wait that follows finds that out.
      this.#hasCompany = true;
      this.#dryRevision = 0;
      return;
    }
    this.#mayWait = stop !== "unmet" && !(stop === "expired" && waitMs === longWaitMs);
    // The watch reports the change that made a condition fail, which resets the claimer.
    if (stop === "unmet") this.#dryRevision = Number.POSITIVE_INFINITY;
    else this.#dryRevision = isDry && !this.#isStuck ? revision : 0;
  }

  #demand(membership: Membership, count: number, waitMs = 0): Demand {
    const { config } = this;
    // After a long wait, the ramp begins again.
    const suspectsMax = waitMs === longWaitMs ? 1 : this.#suspects.allowance;
    const configRevision = this.#configRevision;
    const { avoidsPrime } = this.#suspects;
    return { membership, count, config, configRevision, suspectsMax, avoidsPrime };
  }

  #permits(): Permits | undefined {
    const { keys, clock } = this.#store;
    const { rate } = this.config;
    if (rate === null) return undefined;
    const order = newOrder(clock, this.#revision);
    return this.#startWindow.permits(keys.permits, order, rate.perMs, clock.nowMs());
  }
}
