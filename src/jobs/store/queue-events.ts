import { isEngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import type { Watch, WatchEvent } from "../../client/api/watch-types.ts";
import type { JobEvent, JobEvents } from "../api/job-types.ts";
import { parse, parseRecord } from "./job-record.ts";
import { spanOf } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";
import { resultOf } from "./read-jobs.ts";

/**
 * Derives a queue's events from the changes to its keys, so that jobs write nothing for them. One range
 * covers the records, the index and the progress, and leaves out payloads and steps.
 */
export class QueueEvents implements JobEvents {
  readonly #store: QueueStore;
  readonly #signal: AbortSignal | undefined;
  readonly #events: AsyncGenerator<JobEvent, undefined>;
  #watch: Watch;
  #isClosed = false;

  constructor(store: QueueStore, signal: AbortSignal | undefined) {
    this.#store = store;
    this.#signal = signal;
    this.#watch = this.#newWatch();
    this.#events = this.#read();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async ready(...extra: []): Promise<void> {
    checkNoOptions("ready", extra);
    await this.#watch.ready();
  }

  next(): Promise<IteratorResult<JobEvent, undefined>> {
    return this.#events.next();
  }

  async return(): Promise<IteratorResult<JobEvent, undefined>> {
    this.#isClosed = true;
    await this.#watch.return?.();
    return await this.#events.return(undefined);
  }

  #newWatch(): Watch {
    const { client, keys } = this.#store;
    const range = { start: keys.job(""), end: spanOf(keys.progress("")).end };
    return client.watch(range, this.#signal ? { signal: this.#signal } : {});
  }

  async *#read(): AsyncGenerator<JobEvent, undefined> {
    for (;;) {
      try {
        for await (const { events } of this.#watch) {
          for (let from = 0, to = 1; from < events.length; from = to++) {
            while (events[to]?.revision === events[from]!.revision) to += 1;
            yield* this.#eventsOf(events.slice(from, to));
          }
        }
        return;
      } catch (error) {
        if (this.#isClosed) return;
        if (!isEngineError(error, "COMPACTED")) throw error;
      }
      this.#watch = this.#newWatch();
      await this.ready();
      yield { kind: "missed" };
    }
  }

  /** Returns the events of one revision: reports first, then changes of state, then claims. */
  #eventsOf(changes: readonly WatchEvent[]): JobEvent[] {
    const store = this.#store;
    const { keys } = store;
    const [records, progress] = [keys.job(""), keys.progress("")];
    const [reports, states, claims]: [JobEvent[], JobEvent[], JobEvent[]] = [[], [], []];
    const indexed = new Set<string>();
    for (const change of changes) {
      const key = textOf(change.kind === "put" ? change.record.key : change.key);
      if (key.startsWith(records)) states.push(stateEvent(key.slice(records.length), change));
      if (change.kind !== "put") continue;
      const { value, version } = change.record;
      if (key.startsWith(progress))
        reports.push({ kind: "progress", id: key.slice(progress.length), progress: parse(value) });
      else if (key.startsWith(keys.actives)) {
        if (version === 1) claims.push({ kind: "active", id: store.idOf({ key, value }) });
      } else if (key.startsWith(keys.open)) indexed.add(store.idOf({ key, value }));
    }
    // The record of an active job says `waiting` too, and its first step rewrites it.
    const moves = states.filter((event) => event.kind !== "waiting" || indexed.has(event.id));
    return [...reports, ...moves, ...claims];
  }
}

function stateEvent(id: string, change: WatchEvent): JobEvent {
  if (change.kind !== "put") return { kind: "removed", id };
  const record = parseRecord(change.record.value);
  const { state: kind } = record;
  if (kind === "completed") return { kind, id, result: resultOf(record) };
  return kind === "failed" ? { kind, id, error: record.error! } : { kind, id };
}
