import type { Watch } from "@d-engine/client";
import { scopeOf, WaitBounds } from "@d-engine/coordination/internal";
import { abortable, EngineError, isEngineError } from "@d-engine/core";
import type { JobInfo } from "../api/job-types.js";
import { type JobRecord, parseRecord } from "./job-record.js";
import type { QueueStore } from "./queue-store.js";
import { infoOf, noSuchJob, readJobs } from "./read-jobs.js";

/** Yields a job now and after each change, until it has finished. `return` also ends a pending `next`. */
export function followJob(
  store: QueueStore,
  id: string,
  signal: AbortSignal | undefined,
): AsyncIterableIterator<JobInfo> {
  const left = new AbortController();
  const states = statesOf(store, id, signal, left.signal);
  return {
    [Symbol.asyncIterator]() {
      return this;
    },
    next: () => states.next(),
    return: () => {
      left.abort();
      return states.return(undefined);
    },
  };
}

async function* statesOf(
  store: QueueStore,
  id: string,
  given: AbortSignal | undefined,
  left: AbortSignal,
): AsyncGenerator<JobInfo, undefined> {
  const bounds = new WaitBounds(store.clock, { signal: given }, "", scopeOf(store.client));
  left.addEventListener("abort", () => bounds.end(left.reason));
  const { signal } = bounds;
  const changes = new JobWatch(store, id, (error) => bounds.end(error));
  const release = (): void => {
    changes.close();
    bounds.release();
  };
  // A reader that has stopped calling `next` would never reach the `finally`.
  signal.addEventListener("abort", release);
  let last: JobInfo | undefined;
  try {
    for (;;) {
      await abortable(changes.next(), signal);
      let [job] = await readJobs(store, [id], { signal });
      if (job === undefined && last !== undefined) {
        // A finished job may be removed before it is read, but its watch reports how it has ended.
        if (changes.end === undefined) continue;
        const { end } = changes;
        const progress = "progress" in last && { progress: last.progress };
        if (end !== "removed") job = { ...infoOf(id, end, last.data), ...progress };
      }
      if (job === undefined) throw noSuchJob(store, id);
      if (JSON.stringify(job) !== JSON.stringify(last)) yield job;
      if (job.finishedAt !== undefined) return;
      last = job;
    }
  } catch (error) {
    if (!left.aborted) throw signal.aborted ? signal.reason : error;
  } finally {
    release();
  }
}

/** Notices that any of a job's keys has changed. */
class JobWatch {
  /** The record with which the job has finished, or the fact that it is gone. */
  end: JobRecord | "removed" | undefined;
  readonly #store: QueueStore;
  readonly #closing = new AbortController();
  readonly #ready: Promise<unknown>;
  #isChanged = true;
  #onChange: (() => void) | undefined;

  constructor(store: QueueStore, id: string, onFailure: (error: unknown) => void) {
    const { keys } = store;
    this.#store = store;
    const watches = [keys.job(id), keys.active(id), keys.progress(id)].map((key, at) => {
      const watch = this.#watch(key);
      this.#follow(key, watch, at === 0).catch((error: unknown) => {
        if (!this.#closing.signal.aborted) onFailure(error);
      });
      return watch;
    });
    this.#ready = Promise.all(watches.map((watch) => watch.ready()));
  }

  /** Resolves once the job may have changed since the last call. The first call waits for the watches. */
  async next(): Promise<void> {
    await this.#ready;
    if (!this.#isChanged) {
      await new Promise<void>((resolve) => {
        this.#onChange = resolve;
      });
    }
    this.#isChanged = false;
  }

  close(): void {
    this.#closing.abort();
  }

  #watch(key: string): Watch {
    return this.#store.client.watch(key, { signal: this.#closing.signal });
  }

  async #follow(key: string, first: Watch, isRecord: boolean): Promise<never> {
    for (let watch = first; ; ) {
      try {
        for await (const { events } of watch) {
          for (const event of isRecord ? events : []) {
            const record = event.kind === "put" ? parseRecord(event.record.value) : "removed";
            if (record === "removed") this.end ??= record;
            else this.end = record.finishedAt === undefined ? undefined : record;
          }
          this.#notify();
        }
        throw new EngineError("CLOSED", "the client was closed before the job finished");
      } catch (error) {
        if (!isEngineError(error, "COMPACTED")) throw error;
      }
      watch = this.#watch(key);
      await watch.ready();
      if (isRecord && (await this.#store.values([key]))[0] === undefined) this.end ??= "removed";
      this.#notify();
    }
  }

  #notify(): void {
    this.#isChanged = true;
    this.#onChange?.();
  }
}
