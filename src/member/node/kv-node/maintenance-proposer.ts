import { isEngineError } from "../../../base/errors.ts";
import type { Term } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { ExpireCommand } from "../../../wire/codec/kv-command.ts";
import type { ClusterTime } from "../driver/cluster-time.ts";
import type { Counters } from "../driver/metrics/metrics.ts";
import type { ElectionRenewalSetup } from "./election-renewal.ts";
import type { ExpiryLoad } from "./expiry.ts";
import { HistoryAge } from "./history-age.ts";
import { type DeferredDeadlines, StoreMaintenance } from "./store-maintenance.ts";
import type { MaintenanceCommand, ProposeMaintenance, TimedStore } from "./timed-store.ts";

export interface MaintenanceProposerSetup {
  readonly store: TimedStore;
  readonly time: ClusterTime;
  readonly clock: Clock;
  readonly counters: Counters;
  /** Returns the current term if this node is the leader and has applied its no-op entry. */
  readonly leadsIn: () => Term | undefined;
  /** Whether history may be compacted. */
  readonly allowed: () => boolean;
  readonly load?: () => ExpiryLoad;
  readonly propose: ProposeMaintenance;
  /** Makes a write that leaves nothing behind, so that the revision before it can be compacted. */
  readonly addRevision: () => Promise<unknown>;
  readonly renewal: ElectionRenewalSetup;
  readonly deferred?: DeferredDeadlines;
  /** How long to keep history. With 0, only the store's size limits apply. */
  readonly historyRetentionMs: number;
}

/**
 * Maintains the store while this node is the leader: expires due leases, writes the cluster time to
 * the log while leases exist, and compacts old history. These commands are harmless even from a
 * deposed leader, because expiry specifies the expected deadlines, compaction specifies a revision,
 * and time never goes backward.
 */
export class MaintenanceProposer {
  readonly #setup: MaintenanceProposerSetup;
  readonly #age: HistoryAge;
  readonly #resumedMs: number;
  #term: Term | undefined;
  #isReclaiming = false;
  #maintenance: StoreMaintenance | undefined;

  constructor(setup: MaintenanceProposerSetup) {
    this.#setup = setup;
    this.#age = new HistoryAge(setup.clock, setup.historyRetentionMs);
    const hasLeases = setup.store.nextDeadlineMs !== undefined || setup.time.hasUnappliedStamp;
    this.#resumedMs = hasLeases ? setup.clock.nowMs() : Number.NEGATIVE_INFINITY;
  }

  /** Runs on every node, to free memory and so that a new leader knows the age of revisions. */
  tick(): void {
    const { store, leadsIn } = this.#setup;
    this.#age.see(store.revision);
    this.#isReclaiming = store.reclaim();
    const term = leadsIn();
    if (term !== this.#term) this.#begin(term);
    this.#maintenance?.tick();
  }

  /** Clock time at which the next urgent `tick` is due. */
  get dueMs(): number {
    if (this.#isReclaiming || this.#setup.leadsIn() !== this.#term) return Number.NEGATIVE_INFINITY;
    return this.#maintenance?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** Expires due leases ahead of the sweep. This node must be the leader. */
  expire(command: ExpireCommand): Promise<void> {
    const { leadsIn, time } = this.#setup;
    const term = leadsIn();
    if (term !== this.#term) this.#begin(term);
    invariant(this.#maintenance !== undefined, "only a leader expires leases");
    return this.#maintenance.expire(command, time.nowMs());
  }

  #begin(term: Term | undefined): void {
    this.#term = term;
    this.#maintenance?.end();
    const propose = (command: MaintenanceCommand, stampMs: number) =>
      this.propose(command, stampMs);
    const parts = { ...this.#setup, age: this.#age, resumedMs: this.#resumedMs, propose };
    this.#maintenance = term === undefined ? undefined : new StoreMaintenance(parts);
  }

  /** Proposes a maintenance command and counts its outcome. */
  async propose(command: MaintenanceCommand, stampMs: number): Promise<void> {
    const { counters, propose } = this.#setup;
    try {
      await propose(command, stampMs);
    } catch (error) {
      if (isEngineError(error) && error.outcome === "unknown") counters.upkeepUnknown += 1;
      else counters.upkeepRefused += 1;
      throw error;
    }
    if (command.kind === "expire") counters.expiries += 1;
    else if (command.kind === "time") counters.timeEntries += 1;
    else counters.compactions += 1;
  }
}
