import type { JournalEntry } from "../checkers/equal-stores.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { rangeFault, txnFault } from "./check-answers.ts";
import { expiriesOf, expiryFault } from "./check-expiry.ts";
import { firstUndelivered, watchFault } from "./check-watches.ts";
import { runLessee } from "./lessee.ts";
import { Observations } from "./observations.ts";
import { Past } from "./past.ts";
import { Program } from "./program.ts";
import { runWatcher } from "./watcher.ts";
import { runWriter } from "./writer.ts";

/** The maximum delay of an expiry while there is a leader. */
const lateMsMax = 1_000;
/** A margin for clocks that run slower than world time. */
const clockRateMargin = 1.1;

/** Runs and checks transactions, ranges, watches and leases, using the production client. */
export class Coordination {
  readonly #cluster: Cluster;
  readonly #seen = new Observations();
  readonly #programs: readonly Program[];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    const programs = cluster.plan.coordination?.programs ?? 0;
    const random = cluster.random.split("coordination");
    this.#programs = Array.from({ length: programs }, (_, at) => {
      const name = `p${at + 1}`;
      return new Program(cluster, name, random.split(name), this.#seen);
    });
  }

  get isBusy(): boolean {
    return this.#programs.some(({ isBusy }) => isBusy);
  }

  start(): void {
    const { witness, plan } = this.#cluster;
    for (const program of this.#programs) {
      const watchers = Array.from({ length: plan.coordination?.watches ?? 0 }, (_, at) =>
        runWatcher(program, `${program.name}/w${at + 1}`),
      );
      for (const activity of [runWriter(program), runLessee(program), ...watchers]) {
        activity.catch((error: unknown) => witness.report("program", String(error)));
      }
    }
  }

  /** Stops new operations and keep-alives. Watches continue. */
  stopWriting(): void {
    for (const program of this.#programs) program.stop();
  }

  /** Stops everything, including watches. */
  end(): void {
    for (const program of this.#programs) program.end();
  }

  /** The time within which all leases must expire once keep-alives stop. */
  get expiryMs(): number {
    const { coordination, raft } = this.#cluster.plan;
    const longest = coordination?.ttlMs[1] ?? 0;
    return clockRateMargin * (longest + lateMsMax) + raft.electionTimeoutMs;
  }

  /** Whether all leases have ended. */
  get hasNoLeases(): boolean {
    return this.#cluster.equalStores.twin.leases.size === 0;
  }

  /** Describes an open watch that is missing an event, if any. */
  findUndelivered(broken: readonly number[]): string | undefined {
    const { twin } = this.#cluster.equalStores;
    for (const watch of this.#seen.watches) {
      const isDue = watch.isOpen && !broken.includes(watch.place);
      const event = isDue ? firstUndelivered(watch, twin) : undefined;
      if (event === undefined) continue;
      const { name, from, to, revision } = watch;
      const what = `${event.key} at ${event.revision}`;
      return `watch ${name} on ${from} to ${to} is at ${revision}, and has not delivered ${what}`;
    }
    return undefined;
  }

  /** Returns the first violation, prefixed with its rule. */
  judge(): string | undefined {
    const { twin, journal } = this.#cluster.equalStores;
    const byAttempt = new Map<string, JournalEntry>();
    for (const entry of journal) {
      if (entry.attempt !== undefined) byAttempt.set(entry.attempt, entry);
    }
    const past = new Past(twin.events);
    const ends = expiriesOf(journal);
    const { txns, ranges, watches, lives } = this.#seen;
    const faults = [
      ...watches.map((watch) => watchFault(watch, twin)),
      ...txns.map((txn) => txnFault(txn, byAttempt.get(txn.attempt))),
      ...ranges.map((range) => rangeFault(range, past, twin.oldestRevision)),
      ...lives.map((life) => expiryFault(life, ends)),
    ];
    this.#cover();
    return faults.find((fault) => fault !== undefined);
  }

  #cover(): void {
    const { coverage } = this.#cluster;
    const { txns, watches, lives } = this.#seen;
    for (const { ended } of txns) {
      if (ended.status === "ok") coverage.add("transaction answered");
      if (ended.status === "unknown") coverage.add("transaction of unknown outcome");
    }
    for (const { batches, compactedAt } of watches) {
      for (const { events } of batches) coverage.add("watched event", events.length);
      if (compactedAt !== undefined) coverage.add("watch ended: compacted");
    }
    for (const { heldMs } of lives) if (heldMs > 0) coverage.add("lease kept alive");
  }
}
