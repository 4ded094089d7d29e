import {
  EXCHANGE_ENTRIES_MAX,
  type Exchange,
  type ExchangeCondition,
  type Exchanged,
  type ExchangeWrite,
} from "@d-engine/client/internal";
import type { AddResult } from "../api/job-types.js";
import { atMost, ExchangeSupport, unchanged } from "../core/exchanges.js";
import { newOrder, STORE_REVISION, sortable } from "../core/sortable.js";
import type { Basis } from "./draft.js";
import { changed } from "./job-record.js";
import { outlastOutage } from "./outlast-outage.js";
import type { PreparedJob } from "./prepare-job.js";
import { QueueChange } from "./queue-change.js";
import { RELATIVE_KEYS } from "./queue-keys.js";
import type { QueueStore } from "./queue-store.js";

/** Larger batches gain little from saving the reads. */
export const PLAIN_BYTES_MAX = 256 * 1024;
/** With the last attempt, this is about as long as a write is retried. */
const learnMsMax = 25_000;

/**
 * Adds jobs that have no group, delay, deadline or `dedupe` key in one round trip. A transaction must first read the
 * settings, the backlog and a revision. An exchange checks the first two, and the store fills in the third.
 */
export class PlainAdds {
  /** The settings as they were last read, unless they may have changed. */
  known: Required<Basis> | undefined;
  readonly #store: QueueStore;
  readonly #support: ExchangeSupport;
  #learning: Promise<Required<Basis>> | undefined;

  constructor(store: QueueStore) {
    this.#store = store;
    this.#support = new ExchangeSupport(store.client);
  }

  /** Whether one exchange can add `jobs`, given the settings. With `mayBeNamed`, they may have ids. */
  fits(jobs: readonly PreparedJob[], mayBeNamed = false): boolean {
    if (jobs.length > EXCHANGE_ENTRIES_MAX) return false;
    let bytes = 0;
    for (const { id, record } of jobs) {
      if ((record.group ?? record.runAt ?? record.dedupe ?? record.deadline) !== undefined)
        return false;
      // The store would take a zero byte in an id for the place of the revision.
      if (id !== undefined && (!mayBeNamed || /\0|\\u0000/.test(id))) return false;
      bytes += record.bytes;
    }
    return (jobs.length === 1 || bytes <= PLAIN_BYTES_MAX) && this.#support.isAvailable;
  }

  /** Reads the settings into `known`. */
  learn(): Promise<Required<Basis>> {
    const read = () => new QueueChange(this.#store).basis();
    this.#learning ??= outlastOutage(this.#store.clock, undefined, read, learnMsMax)
      .then((basis) => (this.known = basis as Required<Basis>))
      .finally(() => (this.#learning = undefined));
    return this.#learning;
  }

  /**
   * Adds jobs that it `fits`, if the queue has capacity for `capacity` jobs. Resolves to `undefined` if it
   * has added none, and a transaction must.
   */
  async add(
    jobs: readonly PreparedJob[],
    { config, configRevision, revision: seen }: Required<Basis>,
    send: (command: Exchange) => Promise<Exchanged>,
    capacity = jobs.length,
  ): Promise<AddResult[] | undefined> {
    if (capacity > config.jobsMax) return undefined;
    const { keys } = this.#store;
    const change = new QueueChange(this.#store, { config, revision: STORE_REVISION });
    const ids: string[] = [];
    const free: ExchangeCondition[] = [];
    for (const { id, record, json } of jobs) {
      if (id === undefined) ids.push(change.addPlain(record, json));
      else {
        const nonce = newOrder(this.#store.clock, seen);
        ids.push(change.addPlain(changed(record, { nonce }), json, id));
        free.push(unchanged(RELATIVE_KEYS.job(id), 0), unchanged(RELATIVE_KEYS.unique(id), 0));
      }
    }
    const writes: ExchangeWrite<string>[] = [];
    for (const [whole, write] of change.draft.writes) {
      const key = keys.relative(whole);
      let value = write.kind === "put" ? write.value : undefined;
      // In a record and in an entry, the first string that can have a zero byte is the job's order.
      if (!key.startsWith(payloads)) value = value?.replace("\\u0000", "\0");
      writes.push({ key, value, ttlMs: 0 });
    }
    const command = {
      kind: "exchange",
      waitMs: 0,
      prefix: keys.prefix,
      trims: [],
      take: undefined,
      conditions: [
        unchanged(RELATIVE_KEYS.config, configRevision),
        atMost(RELATIVE_KEYS.open, config.jobsMax - capacity),
      ],
      changes: [{ conditions: free, writes, hasRevision: true }],
    } as const;
    try {
      const { revision, detail } = await send(command);
      const order = sortable(revision - 1);
      if (detail.applied[0])
        return ids.map((id, at) => ({ id: jobs[at]!.id ?? order + id.slice(1), added: true }));
    } catch (error) {
      if (!this.#support.refused(error)) throw error;
    }
    this.known = undefined;
    return undefined;
  }
}

const payloads = RELATIVE_KEYS.data("");
