import type { JobsOptions } from "bullmq";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import { textOf } from "../../../base/text.ts";
import type { RetryAllOptions, RunAllNowOptions } from "../../../jobs/api/failure-types.ts";
import { isMarkedBackoff } from "../../../jobs/core/delay-mark.ts";
import type { InspectedState } from "../../../jobs/inspect/queue-inspector.ts";
import { kindOf } from "../../../jobs/inspect/scan/failure-kind.ts";
import { isJobElsewhere } from "../errors.ts";
import { emit } from "../events.ts";
import { isUpcoming, purge } from "../jobs/remove.ts";
import { StoredJob } from "../jobs/stored-job.ts";
import { promote, reprocess } from "../jobs/transitions.ts";
import { listedName, type QueueKeys } from "../queue-keys.ts";
import { setPaused } from "../queue-meta.ts";
import { removeFamily } from "../remove-family.ts";
import { type Batcher, batcherOf } from "../store/batcher.ts";
import { endOf, entriesOf } from "../store/cache.ts";
import { currentFailures, isBackingOff } from "./describe-job.ts";
import type { QueueReader } from "./queue-reader.ts";

const jobsPerStep = 250;

interface BulkHooks {
  /** A job whose index key fails this test is not even read. */
  readonly mayApply?: (key: string) => boolean;
  readonly afterChanges?: (count: number) => Promise<void>;
}

/** An operator's changes to a queue, made with the operations that BullMQ's own calls use. */
export class Repairs {
  readonly #reader: QueueReader;
  readonly #store: Batcher;
  readonly #queue: QueueKeys;

  constructor(reader: QueueReader) {
    this.#reader = reader;
    this.#store = batcherOf(reader.client);
    this.#queue = reader.queue;
  }

  retry(id: string): Promise<boolean> {
    return isFound(this.#change(id, retry));
  }

  runNow(id: string): Promise<boolean> {
    return isFound(this.#change(id, promote));
  }

  async remove(call: "cancel" | "remove", id: string): Promise<boolean> {
    let isMeant = false;
    let refusal: EngineError | undefined;
    const isToGo = (job: StoredJob): boolean => {
      isMeant = job.exists && (call === "remove" || job.record.finishedOn === undefined);
      refusal = isUpcoming(job) ? unremovable(call, job) : undefined;
      return isMeant && refusal === undefined;
    };
    if (await removeFamily(this.#store, this.#queue, id, "all", isToGo)) return true;
    if (!isMeant) return false;
    throw refusal ?? locked(call, `job ${JSON.stringify(id)} or one of its children`);
  }

  retryAll({ failure }: RetryAllOptions): Promise<number> {
    return this.#each("retryAll", "failed", (job) => isInGroup(job, failure) && retry(job));
  }

  runAllNow({ only, failure }: RunAllNowOptions): Promise<number> {
    if (!only && !failure) return this.#each("runAllNow", "delayed", promote);
    const endBackoff = (job: StoredJob) =>
      isBackingOff(job.record) && isInGroup(job, failure) && promote(job);
    const mayApply = (key: string) => isMarkedBackoff(key) !== false;
    return this.#each("runAllNow", "delayed", endBackoff, { mayApply });
  }

  /** Works like `queue.clean`. It fails only if it has had to spare every job. */
  async removeAll(state: InspectedState): Promise<number> {
    const [call, store, queue] = ["removeAll", this.#store, this.#queue];
    let refusal: EngineError | undefined;
    const removeUnlessSpared = (job: StoredJob): boolean => {
      const isSpared = job.lockToken !== undefined || isUpcoming(job);
      if (isSpared) refusal ??= unremovable(call, job);
      else purge(job);
      return !isSpared;
    };
    const announce = (count: number) =>
      store.move(queue, (draft) => emit(draft, queue, { event: "cleaned", count }));
    const count = await this.#each(call, state, removeUnlessSpared, { afterChanges: announce });
    if (count === 0 && refusal !== undefined) throw refusal;
    return count;
  }

  async pause(isPaused: boolean): Promise<void> {
    await this.#requireQueue(isPaused ? "pause" : "resume");
    await this.#store.move(this.#queue, (draft) => setPaused(draft, this.#queue, isPaused));
  }

  #change<T>(id: string, change: (job: StoredJob) => T): Promise<T> {
    const queue = this.#queue;
    return this.#store.move(queue, (draft) => change(new StoredJob(draft, queue, id)));
  }

  async #requireQueue(call: string): Promise<void> {
    const { root, qualifiedName } = this.#queue;
    if ((await this.#reader.count(root)) > 0) return;
    const name = JSON.stringify(listedName(qualifiedName));
    throw new EngineError(
      "KEY_NOT_FOUND",
      `${call}: there is no BullMQ queue ${name}; check its name`,
    );
  }

  /** Changes the jobs that are in `state` now. Resolves to the number for which `change` is not false. */
  async #each(
    call: string,
    state: InspectedState,
    change: (job: StoredJob) => unknown,
    { afterChanges, mayApply = () => true }: BulkHooks = {},
  ): Promise<number> {
    await this.#requireQueue(call);
    let count = 0;
    try {
      for await (const entries of this.#pages(state)) {
        const outcomes = await Promise.allSettled(
          entries
            .filter(({ key }) => mayApply(key))
            .map(({ key, text }) =>
              this.#change(text, (job) => job.isAt(key) && change(job) !== false),
            ),
        );
        count += outcomes.filter((one) => one.status === "fulfilled" && one.value).length;
        const errors = outcomes.flatMap((one) => (one.status === "rejected" ? [one.reason] : []));
        if (errors.length > 0) throw errors.find(isInDoubt) ?? errors[0];
      }
      if (count > 0) await afterChanges?.(count);
      return count;
    } catch (cause) {
      if (count === 0 || !isEngineError(cause)) throw cause;
      const message = `${call} stopped after ${count} jobs: ${cause.message}. Call it again for the rest`;
      throw new EngineError("OUTCOME_UNKNOWN", message, { cause });
    }
  }

  /** Leaves out jobs that arrive meanwhile, such as a retried one that fails again. */
  async *#pages(state: InspectedState) {
    const prefix = this.#reader.index(state);
    const newest = await this.#reader.range({ prefix }, { limit: 1, order: "descending" });
    const last = newest.entries[0] && textOf(newest.entries[0].key);
    for (let start = prefix; last !== undefined && start <= last;) {
      const span = { start, end: `${last}\0` };
      const { entries, more } = await this.#reader.range(span, { limit: jobsPerStep });
      yield entriesOf({ entries: entries.filter((one) => one.modRevision <= newest.revision) });
      start = more ? `${textOf(entries.at(-1)!.key)}\0` : endOf(prefix);
    }
  }
}

/** Without a `failure`, every job is in the group. */
function isInGroup({ record }: StoredJob, failure: string | undefined): boolean {
  return !failure || currentFailures(record).some(({ error }) => kindOf(error).key === failure);
}

/** Does what `job.retry()` does. */
function retry(job: StoredJob): void {
  const { lifo } = JSON.parse(job.record.opts) as JobsOptions;
  reprocess(job, "failed", { lifo: Boolean(lifo) });
}

async function isFound(change: Promise<void>): Promise<boolean> {
  try {
    await change;
    return true;
  } catch (error) {
    if (isJobElsewhere(error)) return false;
    throw error;
  }
}

function isInDoubt(error: unknown): boolean {
  return isEngineError(error) && error.outcome === "unknown";
}

function unremovable(call: string, job: StoredJob): EngineError {
  const which = `job ${JSON.stringify(job.id)}`;
  if (!isUpcoming(job)) return locked(call, which);
  const scheduler = `job scheduler ${JSON.stringify(job.record.repeatJobKey)}`;
  const message = `${call}: ${which} is the next run of ${scheduler}; remove that with queue.removeJobScheduler`;
  return new EngineError("INVALID_REQUEST", message);
}

function locked(call: string, which: string): EngineError {
  const message = `${call}: ${which} is locked by a worker, and BullMQ cannot remove a running job; wait until it ends, or stop the worker`;
  return new EngineError("INVALID_REQUEST", message);
}
