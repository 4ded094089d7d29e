import type { Timer } from "../../base/ports/clock.ts";
import { type TxnCondition, type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import { atDate } from "../../coordination/internal/date-alarm.ts";
import { usingReserve } from "../core/reserve.ts";
import { numberAt, sortable } from "../core/sortable.ts";
import { countWithin } from "../store/bulk.ts";
import { type Entry, NEVER, parse } from "../store/job-record.ts";
import type { QueueConfig } from "../store/queue-config.ts";
import { twinOf } from "../store/queue-keys.ts";
import { type IndexEntry, readIndex } from "../store/read-index.ts";
import { countWithinJournals, removalOf } from "../store/retained-journals.ts";
import { FAILED_UNDO_OFFSET } from "../store/undoing.ts";
import { Chore } from "./chore.ts";
import type { DueChoreSetup } from "./due-chore.ts";

type FinishedState = "completed" | "failed";

/** The most data that one transaction trims, since the history keeps it until the next write. */
const trimBytesMax = 256 * 1024;
/** Finished jobs are trimmed after this many have accumulated, or after this long. */
const trimEvery = { jobs: 200, ms: 1_000 };

/** Removes the finished jobs that the queue no longer keeps, a few at a time. */
export class Trimmer {
  readonly #setup: DueChoreSetup;
  readonly #config: () => QueueConfig;
  readonly #chore: Chore;
  readonly #alarms = new Map<FinishedState, Timer>();
  #finished = 0;

  constructor(setup: DueChoreSetup, config: () => QueueConfig) {
    this.#setup = setup;
    this.#config = config;
    this.#chore = new Chore(setup.store.clock, () => this.#trimBoth(), setup.onError);
  }

  onFinished(count: number): void {
    this.#finished += count;
    if (this.#finished >= trimEvery.jobs) this.#chore.request();
    else this.requestSoon();
  }

  /** Notes an exchange that has finished jobs. Exchanges trim by number, and leave only a few jobs too many. */
  onExchanged(isTrimBehind: boolean): void {
    this.#finished = 0;
    this.onFinished(isTrimBehind ? trimEvery.jobs : 1);
  }

  requestSoon(): void {
    this.#chore.request(trimEvery.ms);
  }

  /** Trims what this worker has finished since the last trim. */
  async finish(): Promise<void> {
    if (this.#finished > 0) await this.#trimBoth();
  }

  stop(): void {
    this.#chore.stop();
    for (const alarm of this.#alarms.values()) alarm.cancel();
  }

  async #trimBoth(): Promise<void> {
    await this.#trim("completed");
    await this.#trim("failed");
  }

  async #trim(state: FinishedState): Promise<void> {
    const { store } = this.#setup;
    const batch = this.#setup.batch();
    const prefix = store.keys.finished(state);
    const { count, forMs } = this.#config().keep[state];
    this.#finished = 0;
    const end = prefix + sortable(FAILED_UNDO_OFFSET);
    const front = await readIndex(store, store.keys, state, { end, limit: 1 });
    if (front.entries[0] === undefined) return;
    const expiryOf = ({ position }: IndexEntry) => numberAt(position, prefix.length) + forMs;
    const expiresAt = expiryOf(front.entries[0]);
    const now = store.now();
    // Wait a little longer, so that jobs that finished around the same time go together.
    if (front.count <= count && expiresAt > now)
      return this.#requestAt(state, expiresAt + trimEvery.ms);
    const limit = expiresAt > now ? Math.min(batch, front.count - count) : batch;
    const page = await readIndex(store, store.keys, state, { end, limit });
    const old = page.entries.filter((one, at) => at < page.count - count || expiryOf(one) <= now);
    const entries = old.map(({ value }) => parse<Entry>(value));
    const fitting = entries.slice(0, countWithin(entries, trimBytesMax));
    const ids = fitting.map(({ id }, at) => (old[at]!.isInTwin ? id : undefined));
    const part = old.slice(0, await countWithinJournals(store, ids));
    if (part.length > 0) await this.#erase(prefix, part, page.revision);
    if (part.length < old.length || old.length === batch) this.#chore.request();
    else this.requestSoon();
  }

  /** Does nothing if another worker was faster, or a job was retried meanwhile. */
  async #erase(prefix: string, entries: readonly IndexEntry[], revision: number): Promise<void> {
    const { store, signal } = this.#setup;
    const { keys, session } = store;
    const unchanged: TxnCondition[] = [];
    const steps: TxnStep[] = [];
    for (const start of [prefix, twinOf(prefix)]) {
      const inIndex = entries.filter(({ key }) => key.startsWith(start));
      if (inIndex.length === 0) continue;
      const span = { start, end: `${inIndex.at(-1)!.key}\u0000` };
      steps.push({ kind: "delete", keys: span });
      unchanged.push(
        { key: span, count: inIndex.length },
        { key: span, modRevision: { less: revision + 1 } },
      );
    }
    let hasChildren = false;
    for (const indexed of entries) {
      const entry = parse<Entry>(indexed.value);
      steps.push(...removalOf(keys, entry, indexed.isInTwin));
      hasChildren ||= entry.brood !== undefined;
    }
    if (hasChildren) {
      steps.push({ kind: "put", key: keys.orphaned, value: "" });
      unchanged.push(usingReserve(keys.prefix));
    }
    await session.use((client) => client.txn().of(txnParts(unchanged, steps)).commit({ signal }));
  }

  #requestAt(state: FinishedState, time: number): void {
    const { store, signal, turnMs } = this.#setup;
    this.#alarms.get(state)?.cancel();
    if (signal.aborted || time >= NEVER) return;
    const request = () => this.#chore.request(turnMs());
    this.#alarms.set(state, atDate(store.clock, time, request));
  }
}
