import type { Clock } from "../../../base/ports/clock.ts";
import type { CompactCommand, ExpireCommand } from "../../../wire/codec/kv-command.ts";
import type { ClusterTime } from "../driver/cluster-time.ts";
import type { DeferredRenewals } from "./deferred-renewals.ts";
import { ElectionRenewal, type ElectionRenewalSetup } from "./election-renewal.ts";
import { Expiry, type ExpiryLoad } from "./expiry.ts";
import type { HistoryAge } from "./history-age.ts";
import { stampGapMs } from "./time-entries.ts";
import type { MaintenanceCommand, ProposeMaintenance, TimedStore } from "./timed-store.ts";

/** Delay after a failed proposal, since the cause, such as a full disk, tends to persist. */
const retryDelayMs = 100;

export interface StoreMaintenanceSetup {
  readonly store: TimedStore;
  readonly time: ClusterTime;
  readonly clock: Clock;
  readonly age: HistoryAge;
  /** Clock time at which this node started, or -Infinity if it found no leases then. */
  readonly resumedMs: number;
  readonly allowed: () => boolean;
  readonly load?: () => ExpiryLoad;
  readonly propose: ProposeMaintenance;
  readonly addRevision: () => Promise<unknown>;
  readonly renewal: ElectionRenewalSetup;
  readonly deferred?: DeferredDeadlines;
}

export type DeferredDeadlines = Pick<
  DeferredRenewals,
  "nextDeadlineMs" | "unattendedDeadlineMs" | "mayExpire"
>;

/** A leader's store maintenance for one term. A later tick retries anything that fails. */
export class StoreMaintenance {
  readonly #setup: StoreMaintenanceSetup;
  readonly #expiry: Expiry;
  readonly #renewal: ElectionRenewal;
  /** The kinds of command in flight, other than expiry. At most one of each kind is in flight. */
  readonly #inFlight = new Set<MaintenanceCommand["kind"] | "revision">();
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(setup: StoreMaintenanceSetup) {
    this.#setup = setup;
    this.#renewal = new ElectionRenewal(setup.renewal, setup.time.nowMs());
    const { store, deferred } = setup;
    const expiredAt: TimedStore["expiredAt"] = (nowMs, after) =>
      deferred?.mayExpire(nowMs) === false ? undefined : store.expiredAt(nowMs, after);
    this.#expiry = new Expiry(
      { expiredAt },
      setup.time,
      (command, stampMs) => this.expire(command, stampMs),
      setup.load,
    );
  }

  /** Proposes the expiry of due leases, but renews those that are owed a renewal. */
  expire(command: ExpireCommand, stampMs: number): Promise<void> {
    const propose = (due: ExpireCommand) => this.#setup.propose(due, stampMs);
    return this.#pausingOnFailure(this.#renewal.expire(command, propose));
  }

  tick(): void {
    if (this.#setup.clock.nowMs() < this.#pausedUntilMs) return;
    // A later tick retries a step that fails.
    if (this.#renewal.isDue) this.#pausingOnFailure(this.#renewal.step()).catch(() => undefined);
    this.#expiry.pump();
    this.#writeTime();
    this.#compact();
    this.#addRevision();
  }

  /** Clock time of the next lease renewal or expiry. Other maintenance is not urgent. */
  get dueMs(): number {
    const { store, deferred, time, clock } = this.#setup;
    if (this.#renewal.isDue) return this.#pausedUntilMs;
    const { nextDeadlineMs } = deferred ?? store;
    if (nextDeadlineMs === undefined) return Number.POSITIVE_INFINITY;
    return Math.max(this.#pausedUntilMs, clock.nowMs() + nextDeadlineMs - time.nowMs());
  }

  end(): void {
    this.#expiry.end();
  }

  #writeTime(): void {
    const { store, deferred, time } = this.#setup;
    // The first check is cheaper, and a busy node never passes it.
    if (!this.#needsTimeEntry(store.nextDeadlineMs)) return;
    if (deferred === undefined || this.#needsTimeEntry(deferred.unattendedDeadlineMs))
      this.#start({ kind: "time" }, time.nowMs());
  }

  #needsTimeEntry(deadlineMs: number | undefined): boolean {
    if (deadlineMs === undefined) return false;
    const { time, clock, resumedMs } = this.#setup;
    const { newestStampMs } = time;
    const gapMs = stampGapMs(deadlineMs - newestStampMs, clock.nowMs() - resumedMs);
    return time.nowMs() - newestStampMs >= gapMs;
  }

  #compact(): void {
    const { store, age, time, allowed } = this.#setup;
    const revision = Math.max(store.compactionDue() ?? 0, age.retired);
    if (revision <= store.oldestRevision || !allowed()) return;
    const command: CompactCommand = { kind: "compact", revision };
    this.#start(command, time.nowMs());
  }

  #addRevision(): void {
    const { store, allowed, addRevision } = this.#setup;
    if (store.needsRevision && allowed()) this.#once("revision", addRevision);
  }

  #start(command: MaintenanceCommand, stampMs: number): void {
    this.#once(command.kind, () => this.#setup.propose(command, stampMs));
  }

  #once(kind: MaintenanceCommand["kind"] | "revision", propose: () => Promise<unknown>): void {
    if (this.#inFlight.has(kind)) return;
    this.#inFlight.add(kind);
    const done = (): void => {
      this.#inFlight.delete(kind);
    };
    this.#pausingOnFailure(propose()).then(done, done);
  }

  async #pausingOnFailure(proposal: Promise<unknown>): Promise<void> {
    const { clock } = this.#setup;
    try {
      await proposal;
    } catch (error) {
      this.#pausedUntilMs = clock.nowMs() + retryDelayMs;
      throw error;
    }
  }
}
