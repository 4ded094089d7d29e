import { isEngineError } from "../../../base/errors.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { Lease } from "../../../store/kv/leases/lease.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import type { Driver } from "../driver/driver.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import { stampGapMs } from "./time-entries.ts";

/** A node rests once it has had no other write for this long. */
const quietMs = 5_000;
/** The deferred renewals must fit in one log batch. With more leases, all renewals are logged. */
const renewedLeasesMax = 256;
/** Each time entry ends the rest, and beginning the next one costs a write per lease. */
const timeGapMsMin = 30_000;

/**
 * Lets an idle node without peers acknowledge renewals from memory (rule: deferred-renewals).
 *
 * Invariant: while a renewal is deferred, the log gets no newer timestamp, and the lease has its full TTL
 * left at the newest one.
 */
export class DeferredRenewals {
  /** Whether only renewals were written lately. Other writes must then call `end` first. */
  isQuiet = false;
  /** How many renewals were acknowledged without a write. */
  count = 0;
  readonly #driver: Driver<WriteOutcome>;
  readonly #store: KvStateMachine;
  readonly #slab = new Slab();
  /** For each lease that is being renewed, the cluster time by which its next renewal is expected. */
  readonly #expected = new Map<number, number>();
  /** For each lease, the time of its deferred renewal, in ascending order. */
  #deferred = new Map<number, number>();
  /** The earlier values of `#deferred` that have been proposed, but not applied. */
  readonly #logging = new Set<ReadonlyMap<number, number>>();
  /** While renewals are deferred, no lease is due before this time. */
  #nextDeadlineMs = 0;
  #quietSinceMs = 0;
  #levelWrites = 0;

  constructor(driver: Driver<WriteOutcome>, store: KvStateMachine) {
    this.#driver = driver;
    this.#store = store;
    driver.logDeferred = () => this.end();
  }

  /** Like the store's, but counts the deferred renewals. */
  get nextDeadlineMs(): number | undefined {
    return this.#deferred.size > 0 ? this.#nextDeadlineMs : this.#store.nextDeadlineMs;
  }

  /**
   * The earliest deadline that needs time entries. A lease that is being renewed needs none. Neither does
   * a session in the first half of its TTL, because its first renewal may be many minutes away.
   */
  get unattendedDeadlineMs(): number | undefined {
    const store = this.#store;
    if (!this.#mayRest) return store.nextDeadlineMs;
    const nowMs = this.#driver.time.nowMs();
    let skipped = 0;
    return store.nextDeadlineBesides((id) => {
      if (++skipped > 2 * renewedLeasesMax) return false;
      if (nowMs < (this.#expected.get(id) ?? 0)) return true;
      const lease = store.grantedLease(id);
      return lease?.session === true && nowMs < lease.deadlineMs - lease.ttlMs / 2;
    });
  }

  /** Returns the deadline of a lease by a renewal that the store does not have yet, if there is one. */
  readonly deadlineOf = ({ id, ttlMs }: Pick<Lease, "id" | "ttlMs">): number | undefined => {
    let renewedMs: number | undefined;
    for (const renewals of [...this.#logging, this.#deferred])
      renewedMs = renewals.get(id) ?? renewedMs;
    return renewedMs === undefined ? undefined : renewedMs + ttlMs;
  };

  /** Whether the store's deadlines may be expired now. Logs the renewals first if a lease is due. */
  mayExpire(nowMs: number): boolean {
    if (this.#deferred.size > 0 && nowMs >= this.#nextDeadlineMs) this.end();
    return this.#deferred.size + this.#logging.size === 0;
  }

  /** Serves an admitted renewal, or returns `undefined` if the caller must propose it. */
  renew(
    bytes: Uint8Array,
    options: DeadlineOptions | undefined,
  ): Promise<WriteOutcome> | undefined {
    const nowMs = this.#driver.time.nowMs();
    const lease = this.#mayRest ? this.#leaseOf(bytes) : undefined;
    if (lease === undefined || !this.#expect(lease, nowMs)) {
      this.end();
      return undefined;
    }
    if (!this.isQuiet) [this.isQuiet, this.#quietSinceMs] = [true, nowMs];
    if (!this.#isResting(nowMs)) {
      this.#log();
      return undefined;
    }
    options?.signal?.throwIfAborted();
    this.#driver.checkServingData();
    const { id, ttlMs, deadlineMs } = lease;
    if (deadlineMs < this.#store.lastStampMs + ttlMs) return this.#level(lease, nowMs, options);
    this.#defer(id, nowMs);
    this.count += 1;
    const { revision } = this.#store;
    const detail = { kind: "lease", id, ttlMs } as const;
    return Promise.resolve({ succeeded: true, revision, existed: true, detail });
  }

  /** Ends the rest. The deferred renewals precede whatever is proposed next. */
  end(): void {
    this.isQuiet = false;
    this.#log();
  }

  /** With users, a renewal is authorized when it is applied. Damage could hide a deadline. */
  get #mayRest(): boolean {
    const { auth, paged } = this.#store;
    return this.#driver.mayDefer && !auth.enabled && !paged.damage?.count;
  }

  /** A session stores the outcome of its commands, so its renewals are ordinary writes. */
  #leaseOf(bytes: Uint8Array): Lease | undefined {
    const command = this.#store.validated(bytes);
    if (command.kind !== "leaseKeepAlive" || command.mark !== undefined) return undefined;
    return this.#store.grantedLease(this.#store.leaseNames.idOf(command.id, command.alias));
  }

  /** Notes that a lease is being renewed. Returns false if too many are. */
  #expect({ id, ttlMs }: Lease, nowMs: number): boolean {
    const expected = this.#expected;
    if (!expected.has(id) && expected.size >= renewedLeasesMax) {
      for (const [other, byMs] of expected)
        if (byMs <= nowMs && !this.#deferred.has(other)) expected.delete(other);
      if (expected.size >= renewedLeasesMax) return false;
    }
    expected.set(id, nowMs + ttlMs / 2);
    return true;
  }

  #isResting(nowMs: number): boolean {
    const { lastIndex, pendingProposals } = this.#driver;
    const { lastApplied, lastStampMs } = this.#store;
    if (nowMs - this.#quietSinceMs < quietMs) return false;
    if (Math.max(pendingProposals, lastIndex - lastApplied) > this.#levelWrites) return false;
    const deadlineMs = this.unattendedDeadlineMs;
    return deadlineMs === undefined || stampGapMs(deadlineMs - lastStampMs) >= timeGapMsMin;
  }

  /** Gives a lease its full TTL at the newest timestamp. A later one would shorten the other leases. */
  #level(
    { id }: Lease,
    nowMs: number,
    options: DeadlineOptions | undefined,
  ): Promise<WriteOutcome> {
    const wasDeferred = this.#deferred.has(id);
    this.#defer(id, nowMs);
    this.#levelWrites += 1;
    const command = this.#renewalAt(id, this.#store.lastStampMs);
    const { timeoutMs, isDefaultTimeout, signal } = options ?? {};
    const bounds = { timeoutMs, isDefaultTimeout, signal, admission: "renewal" } as const;
    const onFailed = (error: unknown): never => {
      this.#levelWrites -= 1;
      const isRefused = isEngineError(error) && error.outcome === "rejected";
      if (isRefused && !wasDeferred && this.#deferred.get(id) === nowMs) this.#deferred.delete(id);
      throw error;
    };
    const onApplied = (outcome: WriteOutcome): WriteOutcome => {
      this.#levelWrites -= 1;
      return outcome;
    };
    return this.#driver.propose(command, (outcome) => outcome, bounds).then(onApplied, onFailed);
  }

  #defer(id: number, nowMs: number): void {
    const deferred = this.#deferred;
    const otherMs = this.#store.nextDeadlineBesides((one) => one === id || deferred.has(one));
    deferred.delete(id);
    deferred.set(id, nowMs);
    let nextMs = otherMs ?? Number.POSITIVE_INFINITY;
    for (const [one, renewedMs] of deferred)
      nextMs = Math.min(nextMs, renewedMs + (this.#store.grantedLease(one)?.ttlMs ?? 0));
    this.#nextDeadlineMs = nextMs;
  }

  /** Logs each deferred renewal with its own time, so that the leases get their exact deadlines. */
  #log(): void {
    const renewals = this.#deferred;
    if (renewals.size === 0) return;
    this.#deferred = new Map();
    this.#logging.add(renewals);
    const commands = [...renewals].map(([id, renewedMs]) => this.#renewalAt(id, renewedMs));
    const done = (): void => void this.#logging.delete(renewals);
    // This fails only if the node stops, and a restart gives these leases their full TTL.
    this.#driver.proposeDeferred(commands).then(done, done);
  }

  #renewalAt(id: number, stampMs: number): Uint8Array {
    const command = encodeKvWrite(this.#slab, { kind: "leaseKeepAlive", id });
    return appendStamp(this.#slab, command, stampMs);
  }
}
