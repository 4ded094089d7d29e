import type { Exchange, Exchanged } from "../../client/api/kv/exchange.ts";
import { txnParts } from "../../client/api/kv/txn-steps.ts";
import { EXCHANGE_ENTRIES_MAX } from "../../wire/codec/exchange.ts";
import type { AddResult } from "../api/job-types.ts";
import { ExchangeSupport } from "../core/exchanges.ts";
import { newOrder, STORE_REVISION, sortable } from "../core/sortable.ts";
import { commitAsExchange } from "./commit-as-exchange.ts";
import type { Basis } from "./draft.ts";
import { changed } from "./job-record.ts";
import { outlastOutage } from "./outlast-outage.ts";
import type { PreparedJob } from "./prepare-job.ts";
import { QueueChange } from "./queue-change.ts";
import { RELATIVE_KEYS } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";

/** Larger batches gain little from saving the reads. */
export const PLAIN_BYTES_MAX = 256 * 1024;
/** With the last attempt, this is about as long as a write is retried. */
const learnMsMax = 25_000;

/**
 * Adds jobs that have no delay, deadline or `dedupe` key in one round trip. A transaction must first read the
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

  /** Whether one exchange can add `jobs`, given the settings. */
  fits(jobs: readonly PreparedJob[], { mayBeNamed = false, mayBeGrouped = false } = {}): boolean {
    if (jobs.length > EXCHANGE_ENTRIES_MAX) return false;
    let bytes = 0;
    for (const { id, record } of jobs) {
      if ((record.runAt ?? record.dedupe ?? record.deadline) !== undefined) return false;
      if (!isUsable(id, mayBeNamed) || !isUsable(record.group, mayBeGrouped)) return false;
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
    const { keys, clock } = this.#store;
    const change = new QueueChange(this.#store, { config, revision: STORE_REVISION });
    const { draft } = change;
    draft.require(
      { key: keys.config, modRevision: configRevision },
      { key: { prefix: keys.open }, count: { less: config.jobsMax - capacity + 1 } },
    );
    const ids = jobs.map(({ id, record, json }) => {
      // The store fills in only one revision for each value, and that of `next` has both an id and a key.
      if (id === undefined)
        return change.addPlain(record, json, record.group && newOrder(clock, seen));
      draft.require({ key: keys.job(id), exists: false }, { key: keys.unique(id), exists: false });
      return change.addPlain(changed(record, { nonce: newOrder(clock, seen) }), json, id);
    });
    if (jobs.some(({ record }) => record.group !== undefined)) await change.seal();
    const command = commitAsExchange(txnParts(draft.conditions, draft.steps), keys.prefix);
    if (command === undefined) return undefined;
    try {
      const { succeeded, revision } = await send(withRevisions(command));
      const order = sortable(revision - 1);
      if (succeeded) return ids.map((id) => ({ id: id.replace("\0", order), added: true }));
    } catch (error) {
      if (!this.#support.refused(error)) throw error;
    }
    this.known = undefined;
    return undefined;
  }
}

/** The store would take a zero byte in a name for the place of the revision. */
function isUsable(name: string | undefined, isAllowed: boolean): boolean {
  return name === undefined || (isAllowed && !/\0|\\u0000/.test(name));
}

const payloads = RELATIVE_KEYS.data("");

/** In a record and in an entry, the first string that can have a zero byte is the job's order. */
function withRevisions(command: Exchange): Exchange {
  const changes = command.changes.map(({ conditions, writes }) => ({
    conditions,
    writes: writes.map(({ key, value, ttlMs }) => {
      return {
        key,
        value: key.startsWith(payloads) ? value : value?.replace("\\u0000", "\0"),
        ttlMs,
      };
    }),
    hasRevision: true,
  }));
  return { ...command, changes };
}
