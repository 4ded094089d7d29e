import { EngineError, isEngineError } from "../../base/errors.ts";
import { abortable } from "../../base/timing/sleep.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import type { Watch, WatchEvent } from "../../client/api/watch-types.ts";
import { WaitBounds } from "../../coordination/internal/waiting.ts";
import { scopeOf } from "../../coordination/recipe-ports.ts";
import { type JobRecord, parseRecord } from "./job-record.ts";
import { outlastOutage } from "./outlast-outage.ts";
import type { QueueStore } from "./queue-store.ts";

interface Watched {
  readonly id: string;
  /** The keys to watch beside the job's record. */
  readonly others: readonly KeySelection[];
  /** Receives the events of `others`. Returns true if an event is no reason to read the store. */
  readonly take?: (event: WatchEvent) => boolean;
  readonly signal: AbortSignal | undefined;
}

/** Yields the items of `read`, which may wait for changes to a job. `return` also ends a pending `next`. */
export function watchJob<Item>(
  store: QueueStore,
  watched: Watched,
  read: (changes: JobWatch, signal: AbortSignal) => AsyncGenerator<Item, void>,
): AsyncIterableIterator<Item> {
  const left = new AbortController();
  const items = (async function* () {
    const bounds = new WaitBounds(
      store.clock,
      { signal: watched.signal },
      "",
      scopeOf(store.client),
    );
    left.signal.addEventListener("abort", () => bounds.end(left.signal.reason));
    const { signal } = bounds;
    const changes = new JobWatch(store, watched, bounds);
    const release = (): void => {
      changes.close();
      bounds.release();
    };
    // A reader that has stopped calling `next` would never reach the `finally`.
    signal.addEventListener("abort", release);
    try {
      yield* read(changes, signal);
    } catch (error) {
      if (!left.signal.aborted) throw signal.aborted ? signal.reason : error;
    } finally {
      release();
    }
  })();
  return {
    [Symbol.asyncIterator]() {
      return this;
    },
    next: () => items.next(),
    return: () => {
      left.abort();
      return items.return(undefined);
    },
  };
}

/** Notices that any of a job's keys has changed. */
class JobWatch {
  /** The record with which the job has finished, or the fact that it is gone. */
  end: JobRecord | "removed" | undefined;
  readonly #store: QueueStore;
  readonly #closing = new AbortController();
  readonly #watched: Watched;
  readonly #bounds: WaitBounds;
  #ready: Promise<unknown> | undefined;
  #isChanged = true;
  #isStale = true;
  #onChange: (() => void) | undefined;

  constructor(store: QueueStore, watched: Watched, bounds: WaitBounds) {
    this.#store = store;
    this.#watched = watched;
    this.#bounds = bounds;
  }

  /**
   * Resolves once the job may have changed since the last call, to false if `take` has taken all the
   * changes. The first call starts the watches.
   */
  next(): Promise<boolean> {
    return abortable(this.#next(), this.#bounds.cancellation);
  }

  persist<T>(read: () => Promise<T>): Promise<T> {
    return outlastOutage(this.#store.clock, this.#closing.signal, read);
  }

  #start(): Promise<unknown> {
    const { id, others } = this.#watched;
    const watches = [this.#store.keys.job(id), ...others].map(async (key, at) => {
      this.#follow(key, await this.#watch(key), at === 0).catch((error: unknown) => {
        if (!this.#closing.signal.aborted) this.#bounds.end(error);
      });
    });
    return Promise.all(watches);
  }

  async #next(): Promise<boolean> {
    this.#ready ??= this.#start();
    await this.#ready;
    if (!this.#isChanged) {
      await new Promise<void>((resolve) => {
        this.#onChange = resolve;
      });
    }
    const isStale = this.#isStale;
    this.#isChanged = this.#isStale = false;
    return isStale;
  }

  close(): void {
    this.#closing.abort();
  }

  #watch(key: KeySelection): Promise<Watch> {
    return this.persist(async () => {
      const watch = this.#store.client.watch(key, { signal: this.#closing.signal });
      await watch.ready();
      return watch;
    });
  }

  async #follow(key: KeySelection, first: Watch, isRecord: boolean): Promise<never> {
    for (let watch = first; ;) {
      try {
        for await (const { events } of watch) {
          for (const event of events) {
            if (isRecord) this.#onRecord(event);
            if (isRecord || !this.#watched.take?.(event)) this.#isStale = true;
          }
          this.#notify();
        }
        throw new EngineError("CLOSED", "the client was closed before the job finished");
      } catch (error) {
        if (!isEngineError(error, "COMPACTED")) throw error;
      }
      watch = await this.#watch(key);
      if (isRecord && (await this.#store.read(key)).count === 0) this.end ??= "removed";
      this.#isStale = true;
      this.#notify();
    }
  }

  #onRecord(event: WatchEvent): void {
    const record = event.kind === "put" ? parseRecord(event.record.value) : "removed";
    if (record === "removed") this.end ??= record;
    else this.end = record.finishedAt === undefined ? undefined : record;
  }

  #notify(): void {
    this.#isChanged = true;
    this.#onChange?.();
  }
}
