import type { Clock } from "../../base/ports/clock.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { KeyRange, RangeOptions } from "../../client/api/kv/range.ts";
import { isFull } from "../../client/api/retry.ts";
import type { LazySession } from "../../client/api/sessions/lazy-session.ts";
import { dateMsOf } from "../../coordination/recipe-ports.ts";
import type { Attempt } from "../../coordination/transact/attempt.ts";
import type { Carrier } from "../../coordination/transact/shared-commits.ts";
import { transactWith } from "../../coordination/transact/transact.ts";
import type { Transaction } from "../../coordination/transact/transaction.ts";
import { sessionOf } from "../core/queue-session.ts";
import { JobChanges } from "./job-changes.ts";
import { type Entry, parse } from "./job-record.ts";
import type { QueueChange } from "./queue-change.ts";
import { QueueKeys } from "./queue-keys.ts";

/** One queue in the store of a client. */
export class QueueStore {
  readonly client: EngineClient;
  readonly name: string;
  readonly keys: QueueKeys;
  readonly clock: Clock;
  readonly session: LazySession;

  constructor(client: EngineClient, name: string) {
    this.client = client;
    this.name = name;
    this.keys = new QueueKeys(name);
    this.clock = AbstractKvClient.clockOf(client);
    this.session = sessionOf(client);
  }

  /** The time by this process's wall clock, in whole milliseconds. */
  now(): number {
    return Math.floor(dateMsOf(this.clock));
  }

  /** A linearizable read, whatever the client's default is. */
  read(keys: KeySelection, options?: RangeOptions): Promise<KeyRange> {
    return this.client.range(keys, { ...options, consistency: "linearizable" });
  }

  /** Reads the values of `keys` at one revision. */
  values(keys: readonly string[], options?: RangeOptions): Promise<(Uint8Array | undefined)[]> {
    return this.client.getMulti(keys, { ...options, consistency: "linearizable" });
  }

  sibling(name: string): QueueStore {
    return name === this.name ? this : new QueueStore(this.client, name);
  }

  /** Returns the id of the job that an index key stands for. */
  idOf({ key, value }: { readonly key: string; readonly value: Uint8Array }): string {
    const { actives } = this.keys;
    return key.startsWith(actives) ? key.slice(actives.length) : parse<Entry>(value).id;
  }

  /** Returns the part of a transaction that all queues share. */
  changesIn(tx: Transaction): JobChanges {
    return (tx as Attempt).attach("jobs", () => new JobChanges());
  }

  /** Commits a change exactly once. `work` runs again after a conflict. */
  change<T>(
    work: (change: QueueChange, tx: Transaction) => Promise<T>,
    signal?: AbortSignal,
    carrier?: Carrier,
  ): Promise<T> {
    const run = (tx: Transaction) => work(this.changesIn(tx).of(this), tx);
    return this.session.use((session) => transactWith(session, run, signal && { signal }, carrier));
  }

  /** Like `change`, for a change that adds no job. A full store accepts it too. */
  async move<T>(
    work: (change: QueueChange, tx: Transaction) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    try {
      return await this.change(work, signal);
    } catch (error) {
      if (!isFull(error)) throw error;
      return await this.change((change, tx) => {
        change.useReserve();
        return work(change, tx);
      }, signal);
    }
  }
}
