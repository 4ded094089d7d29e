import type { LogId, LogIndex } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { InputEvent } from "../../../../raft/effects.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { LogTap } from "../log-tap.ts";
import type { Counters } from "../metrics/metrics.ts";
import { Cooldown } from "./cooldown.ts";
import type { LogBudget } from "./log-budget.ts";

/** The reason to keep log that a snapshot covers: a member that lags, continuous backup, or `logTailBytes`. */
export type LogKeptFor = "member" | "backup" | "setting";

export interface LogPurgerSetup {
  readonly node: RaftNode;
  readonly log: LogStore;
  /** The last entry of the snapshot or checkpoint that a start would load. */
  readonly savedIndex: () => LogIndex;
  readonly clock: Clock;
  readonly budget: Pick<
    LogBudget,
    "tailBytes" | "configuredTailBytes" | "logBytesMax" | "spareBytes"
  >;
  readonly logger: Logger;
  readonly counters: Counters;
  /** Last index of the oldest snapshot being sent. Its receiver will need the entries after it. */
  readonly hold: () => LogIndex | undefined;
  readonly logTap?: Pick<LogTap, "hold"> | undefined;
  /** Starts a snapshot or checkpoint so that more of the log can be purged. */
  readonly makeSnapshot: () => void;
  readonly post: (event: InputEvent) => void;
}

/**
 * Purges the entries that a durable snapshot covers, except for a tail for slow followers, the entries
 * after a snapshot being sent, and those that a `LogTap` holds (rule: log-retention). When the log
 * reaches `logBytesMax`, those are purged too. If the log is still too large, `full` is set until a
 * newer snapshot frees space.
 */
export class LogPurger {
  readonly #setup: LogPurgerSetup;
  readonly #backOff: Cooldown;
  #running: Promise<void> | undefined;
  #full = false;
  #closed = false;

  constructor(setup: LogPurgerSetup) {
    this.#setup = setup;
    this.#backOff = new Cooldown(setup.clock);
  }

  /** The reason for rejecting writes while the log is at its size limit. */
  get full(): string | undefined {
    if (!this.#full) return undefined;
    const { log, budget } = this.#setup;
    return (
      `the log is full at ${log.bytes} bytes (logBytesMax is ${budget.logBytesMax}) and ` +
      "will be purged once a newer snapshot is written"
    );
  }

  /** Purges the log if that is possible or necessary. Call periodically. */
  check(): void {
    if (this.#closed || this.#running !== undefined) return;
    const atLimit = this.#atLimit;
    if (this.#backOff.over) this.#purge(atLimit);
    // Reject writes only if a purge or snapshot can help. Otherwise they would fail forever.
    this.#setFull(atLimit && (this.#running !== undefined || this.#snapshotWouldHelp));
    if (atLimit && this.#snapshotWouldHelp) this.#setup.makeSnapshot();
  }

  /**
   * Purges now, for an operator or a full disk. Unless `logTailBytes` is set, only the part of the tail stays that
   * a follower of this leader still lacks. The holds apply as always. Rejects if the purge fails.
   */
  async purgeAll(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    if (this.#closed) return;
    const base = this.#deepestPoint();
    if (base !== undefined) await this.#purgeTo(base);
  }

  /** Whether `purgeAll` would remove anything. */
  get mayPurge(): boolean {
    return this.#deepestPoint() !== undefined;
  }

  /** Why `purgeAll` would leave files that the newest snapshot covers, if it would. */
  get keptFor(): LogKeptFor | undefined {
    const { log, hold, logTap, budget } = this.#setup;
    const covered = this.#covered();
    const all = log.purgePoint(covered, 0)?.index ?? 0;
    if (all <= (this.#deepestPoint()?.index ?? 0)) return undefined;
    if ((hold() ?? covered) < all || this.#slowestIndex < all) return "member";
    if ((logTap?.hold()?.index ?? covered) < all) return "backup";
    return budget.configuredTailBytes > 0 ? "setting" : undefined;
  }

  #deepestPoint(): LogId | undefined {
    const { budget } = this.#setup;
    const held = this.#held(this.#covered());
    const usual = this.#purgePoint(held);
    const unneeded = Math.min(held, this.#slowestIndex) as LogIndex;
    const deep = this.#purgePoint(unneeded, budget.configuredTailBytes);
    return (deep?.index ?? 0) > (usual?.index ?? 0) ? deep : usual;
  }

  /** The last covered entry that no receiver of a snapshot will need. */
  #held(covered: LogIndex): LogIndex {
    return Math.min(covered, this.#setup.hold() ?? covered) as LogIndex;
  }

  /** The last entry that every follower has. Only a leader knows of followers. */
  get #slowestIndex(): number {
    return Math.min(...this.#setup.node.status().peers.map(({ matchIndex }) => matchIndex));
  }

  /** Resolves once any running purge has finished. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#running;
  }

  get #atLimit(): boolean {
    return this.#setup.log.bytes >= this.#setup.budget.logBytesMax;
  }

  /** Whether a new snapshot would cover more entries than the newest one. */
  get #snapshotWouldHelp(): boolean {
    const { node, savedIndex } = this.#setup;
    return node.status().appliedIndex > savedIndex();
  }

  #purge(atLimit: boolean): void {
    const { log, counters } = this.#setup;
    const covered = this.#covered();
    const held = this.#held(covered);
    const base = this.#purgePoint(held);
    const least = atLimit ? log.purgePoint(covered, 0) : base;
    if (least === undefined) return;
    if (least.index !== base?.index) counters.logTailsDropped += 1;
    if (least.index > held) counters.transferHoldsDropped += 1;
    void this.#purgeTo(least);
  }

  #purgePoint(upTo: LogIndex, tailBytes = this.#setup.budget.tailBytes): LogId | undefined {
    const { log, logTap } = this.#setup;
    const base = log.purgePoint(upTo, tailBytes);
    const hold = base && logTap?.hold();
    if (hold === undefined || hold.index >= upTo) return base;
    const unneeded = log.purgePoint(hold.index, tailBytes);
    const excess = log.purgePoint(upTo, Math.max(tailBytes, hold.bytesMax));
    return (excess?.index ?? 0) > (unneeded?.index ?? 0) ? excess : unneeded;
  }

  /**
   * Returns the highest index that is safe to purge. A received snapshot may be ahead of the
   * applied state, and a snapshot may be ahead of the durable log if the local disk is slower than
   * the peers' disks.
   */
  #covered(): LogIndex {
    const { node, savedIndex } = this.#setup;
    const { appliedIndex, durableIndex } = node.status();
    return Math.min(savedIndex(), appliedIndex, durableIndex) as LogIndex;
  }

  /** A failure is logged and counted here, so the result may be ignored. */
  #purgeTo(base: LogId): Promise<void> {
    const { post, log, budget, counters, logger } = this.#setup;
    // Update the core first, so that it does not request entries that are being deleted.
    post({ kind: "compact", base });
    const purged = log.purge(base, budget.spareBytes);
    this.#running = purged
      .then(() => {
        this.#backOff.succeeded();
        counters.logPurges += 1;
        logger.info(`log purged up to entry ${base.index}, ${log.bytes} bytes remain`);
      })
      .catch((error: unknown) => {
        // Leftover entries are harmless. The next startup finds them again.
        this.#backOff.failed();
        counters.logPurgeFailures += 1;
        logger.error(`failed to purge the log up to entry ${base.index}`, { error });
      })
      .finally(() => {
        this.#running = undefined;
        this.check();
      });
    return purged;
  }

  #setFull(full: boolean): void {
    if (full === this.#full) return;
    const { logger } = this.#setup;
    if (full) logger.warn(`${this.#describe()}: rejecting writes until it is purged`);
    else logger.info(`${this.#describe()}: accepting writes`);
    this.#full = full;
  }

  #describe(): string {
    const { log, budget } = this.#setup;
    return `the log size is ${log.bytes} bytes (logBytesMax ${budget.logBytesMax})`;
  }
}
