import { invariant } from "../../base/invariant.ts";
import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { exchange } from "../../client/api/kv/exchange.ts";
import {
  type Carrier,
  sendCommits,
  type UnsentCommit,
} from "../../coordination/transact/shared-commits.ts";
import { ExchangeSupport } from "../core/exchanges.ts";
import { commitAsExchange } from "../store/commit-as-exchange.ts";
import type { Basis } from "../store/draft.ts";
import type { QueueChange } from "../store/queue-change.ts";
import { queuesRoot } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { Chore } from "./chore.ts";
import { countSharable } from "./claims.ts";
import { type Ending, endTogether, type Shortcut } from "./end-attempt.ts";
import type { RunningJob } from "./running-job.ts";

export interface SharedEndsSetup<Data> {
  readonly store: QueueStore;
  readonly basis: () => Basis;
  /** The most jobs in one transaction. */
  readonly batch: () => number;
  /** Called when there is something for `flush`. */
  readonly onPending: () => void;
  readonly onRecorded: (job: RunningJob<Data>, ending: Ending, unread: number) => void;
  /** Called for an attempt that must end alone. It may have been recorded if it `isInDoubt`. */
  readonly onRefused: (job: RunningJob<Data>, isInDoubt: boolean) => void;
  /** Called after a commit that has reported starts to their groups. */
  readonly onGroupsChanged: () => void;
  readonly onError: (error: unknown) => void;
}

/** The commits that `flush` has sent. */
export interface Flushed<Data> {
  readonly ending: readonly RunningJob<Data>[];
  /** Whether they may make jobs claimable. */
  readonly wakes: boolean;
}

interface Held<Data> {
  readonly commit: UnsentCommit;
  readonly jobs: readonly RunningJob<Data>[];
  readonly resolve: (succeeded: Promise<boolean>) => void;
}

type Start = readonly [group: string, id: string];

/**
 * Ends the attempts that concern other keys than their job's (rule: shared-commits). Those without writes of
 * the user share a transaction. Each of the others has its own, and their commits are merged. All commits
 * wait for the worker's next exchange and go directly before it, so that they share its sync.
 */
export class SharedEnds<Data> {
  readonly #setup: SharedEndsSetup<Data>;
  /** The attempts that the next transaction ends, and the starts that it reports to their groups. */
  readonly #ended: RunningJob<Data>[] = [];
  readonly #starts: Start[] = [];
  /** The starts that a shared transaction has failed to report. */
  readonly #lateStarts: Start[] = [];
  readonly #lateChore: Chore;
  /** An exchange for several queues needs the right to write to all queues. */
  readonly #support: Record<"oneQueue" | "allQueues", ExchangeSupport>;
  #held: Held<Data>[] = [];
  #isBusy = false;
  #isStopped = false;

  constructor(setup: SharedEndsSetup<Data>) {
    this.#setup = setup;
    const support = () => new ExchangeSupport(setup.store.client);
    this.#support = { oneQueue: support(), allQueues: support() };
    this.#lateChore = new Chore(setup.store.clock, () => this.#reportLate(), setup.onError);
  }

  /** Whether a commit waits for `flush`. */
  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  add(job: RunningJob<Data>): void {
    this.#ended.push(job);
    this.#setup.onPending();
  }

  /** A group that may run several jobs admits the next one when a job has started. */
  onStarted(group: string, id: string): void {
    this.#starts.push([group, id]);
    this.#setup.onPending();
  }

  /** Returns what lets the transaction that ends `jobs` save its reads and its sync. */
  shortcutFor(jobs: readonly RunningJob<Data>[]): Shortcut {
    const carrier: Carrier = (commit) => {
      if (this.#isStopped) return commit.send();
      this.#setup.onPending();
      return new Promise((resolve) => this.#held.push({ commit, jobs, resolve }));
    };
    return { basis: this.#setup.basis(), carrier };
  }

  /** Sends the commits that are ready, and begins the next transaction. */
  flush(): Flushed<Data> | undefined {
    if (!this.#isBusy && this.#ended.length + this.#starts.length > 0) void this.#endSome();
    const held = this.#held;
    if (held.length === 0) return undefined;
    this.#held = [];
    const outcomes = sendCommits(held.map(({ commit }) => commit));
    for (const [at, { resolve }] of held.entries()) resolve(outcomes[at]!);
    const { wake } = this.#setup.store.keys;
    const wakes = held.some(({ commit }) =>
      commit.parts.then.some((step) => step.kind === "put" && step.key === wake),
    );
    return { ending: held.flatMap(({ jobs }) => jobs), wakes };
  }

  /** Gives up the attempts that have not been sent, because their lease has ended. */
  abandon(): void {
    for (const job of this.#ended.splice(0)) this.#setup.onRecorded(job, "lost", 0);
    this.flush();
  }

  stop(): void {
    this.#isStopped = true;
    this.#lateChore.stop();
    this.#starts.length = 0;
    this.abandon();
  }

  async #endSome(): Promise<void> {
    const { store, batch, onRecorded, onRefused, onPending, onGroupsChanged } = this.#setup;
    const jobs = this.#ended.splice(0, countSharable(this.#ended, batch()));
    const starts = this.#starts.splice(0, batch());
    this.#isBusy = true;
    const { basis, carrier: hold } = this.shortcutFor(jobs);
    const carrier: Carrier = (commit) => hold(this.#cheapened(commit, jobs));
    const result = await endTogether(store, jobs, { basis, carrier }, (change) => {
      change.mayDefer = starts.length > 0;
      report(change, starts);
    });
    if (starts.length > 0) onGroupsChanged();
    this.#isBusy = false;
    if (result.kind === "recorded") {
      for (const [at, job] of jobs.entries()) onRecorded(job, ...result.ends[at]!);
    } else {
      for (const job of jobs) onRefused(job, result.kind === "unknown");
      this.#lateStarts.push(...starts);
      if (starts.length > 0) this.#lateChore.request();
    }
    onPending();
  }

  /** Returns a commit that goes as an exchange, if it can. */
  #cheapened(commit: UnsentCommit, jobs: readonly RunningJob<Data>[]): UnsentCommit {
    const { name, keys } = this.#setup.store;
    const isLocal = jobs.every(({ claim }) => (claim.job.record.parent?.queue ?? name) === name);
    const support = this.#support[isLocal ? "oneQueue" : "allQueues"];
    const prefix = isLocal ? keys.prefix : queuesRoot;
    const command =
      support.isAvailable && commitAsExchange(commit.parts, prefix, jobs[0]?.claim.membership);
    if (!command) return commit;
    const send = async (): Promise<boolean> => {
      try {
        const client = commit.client as AbstractKvClient;
        const { succeeded, detail } = await exchange(client, command, commit.bounds);
        invariant(!succeeded || detail.applied.at(-1)!, "a commit has written a key twice");
        return succeeded;
      } catch (error) {
        if (!support.refused(error)) throw error;
        return await commit.send();
      }
    };
    return { ...commit, footprint: () => undefined, send };
  }

  /** A full store accepts this, and its errors are reported. */
  async #reportLate(): Promise<void> {
    while (this.#lateStarts.length > 0 && !this.#isStopped) {
      const starts = this.#lateStarts.slice(0, 1);
      await this.#setup.store.move(async (change) => report(change, starts));
      this.#lateStarts.shift();
    }
  }
}

function report(change: QueueChange, starts: readonly Start[]): void {
  for (const [group, id] of starts) change.group(group).started(id);
}
