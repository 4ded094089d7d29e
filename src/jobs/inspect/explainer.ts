import { assertNever } from "../../base/invariant.ts";
import { textOf } from "../../base/text.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { JobReason } from "../api/job-types.ts";
import { numberAt } from "../core/sortable.ts";
import { isBackingOff, stepBackoffs } from "../store/backoff.ts";
import { readRateUse } from "../store/group-rate.ts";
import {
  type JobRecord,
  NEVER,
  type NextEntry,
  parse,
  type StoredWait,
} from "../store/job-record.ts";
import { isHeldBack } from "../store/queue-change.ts";
import { spanOf } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { readIndex } from "../store/read-index.ts";
import { type JobHead, readHeads } from "../store/read-jobs.ts";
import { UNDO_ATTEMPTS } from "../store/undoing.ts";
import type { QueueCapacity } from "./read-capacity.ts";
import {
  capacityReason,
  childrenReason,
  counted,
  delayReason,
  failedReason,
  groupRateReason,
  lostWorkerReason,
  overdueReason,
  timeText,
  withUndo,
} from "./reasons.ts";

/** The jobs that a group has admitted. */
interface GroupFront {
  /** The job that may start as soon as a worker takes it. */
  readonly nextId: string | undefined;
  /** A job that the others wait for. */
  readonly holder: JobHead | undefined;
  readonly slots: number;
  /** Set while the group's rate is used up. */
  readonly retryAt: number | undefined;
}

/**
 * Says why the jobs of a queue are not running. It reads each group once, so use one for a single
 * request. Its reads are not from one revision: a reason may be a moment older than its job.
 */
export class Explainer {
  readonly #store: QueueStore;
  readonly #capacity: QueueCapacity;
  readonly #options: CallOptions | undefined;
  readonly #groups = new Map<string, Promise<GroupFront>>();

  constructor(store: QueueStore, capacity: QueueCapacity, options?: CallOptions) {
    this.#store = store;
    this.#capacity = capacity;
    this.#options = options;
  }

  /** Resolves to `undefined` for a job that is running or has completed. */
  async ofJob(job: JobHead): Promise<JobReason | undefined> {
    const reason = await this.#ofState(job);
    const { state = "declared", error } = job.record.undo ?? {};
    if (reason === undefined) return undefined;
    if (state !== "declared") return withUndo(reason, { state, error });
    const { deadline = NEVER, finishedAt } = job.record;
    if (finishedAt !== undefined || deadline > this.#store.now()) return reason;
    const late = `Its deadline was ${timeText(deadline)}, so the next worker fails it.`;
    return { ...reason, message: `${reason.message} ${late}` };
  }

  async #ofState({ id, record, active }: JobHead): Promise<JobReason | undefined> {
    if (active !== undefined) {
      const { workers, workerCount } = this.#capacity;
      const isGone =
        workers.length === workerCount && workers.every((one) => one.id !== active.worker);
      return isGone ? lostWorkerReason() : undefined;
    }
    switch (record.state) {
      case "completed":
        return undefined;
      case "failed":
        return failedReason(record.attempts, record.error);
      case "delayed":
        return await this.#ofDelayed(record);
      case "waiting": {
        const held = isHeldBack(record) ? await this.#ofGroup(id, record.group!) : undefined;
        return held ?? capacityReason(this.#capacity);
      }
      default:
        return assertNever(record.state);
    }
  }

  /** Explains the job that is next in line. Resolves to `undefined` if none is waiting or overdue. */
  async ofQueue(): Promise<JobReason | undefined> {
    const store = this.#store;
    const { keys } = store;
    const first = { ...this.#options, limit: 1 };
    const [[waiting], [delayed]] = await Promise.all([
      readIndex(store, keys, "waiting", first).then(({ entries }) => entries),
      readIndex(store, keys, "delayed", first).then(({ entries }) => entries),
    ]);
    const { isPaused, workerCount, active } = this.#capacity;
    if (waiting === undefined) {
      const isOverdue = delayed && numberAt(delayed.position, keys.delayed.length) <= store.now();
      return (isOverdue || active > 0) && workerCount === 0
        ? capacityReason(this.#capacity)
        : undefined;
    }
    const isReady = waiting.position < spanOf(keys.ready).end;
    if (isReady || isPaused || workerCount === 0) return capacityReason(this.#capacity);
    const [job] = await readHeads(store, [store.idOf(waiting)], this.#options);
    const reason = job && (await this.ofJob(job));
    if (reason?.kind !== "group") return capacityReason(this.#capacity);
    const one = reason.message.replace(/^It/, `Job ${JSON.stringify(job!.id)}`);
    return { ...reason, message: `Every waiting job is held back by its group. ${one}` };
  }

  async #ofDelayed(record: JobRecord): Promise<JobReason> {
    const { runAt = NEVER, waits, attempts, attemptsMax, error } = record;
    if (runAt <= this.#store.now()) return overdueReason(runAt, this.#capacity);
    const { groupRate } = this.#capacity.config;
    if (record.isThrottled && groupRate) return groupRateReason(record.group!, groupRate, runAt);
    if (waits !== undefined) {
      const failedFirst = new Set([...stepBackoffs(record), ...waits]);
      const [first, ...rest] = await Promise.all(
        [...failedFirst].slice(0, 3).map((one) => this.#ofWait(record, one)),
      );
      const others = rest.map(({ message }) => message.replace(/^It is/, "It is also"));
      return { ...first!, message: [first!.message, ...others].join(" ") };
    }
    const { undo } = record;
    if (undo?.error !== undefined && isBackingOff(record))
      return delayReason(runAt, {
        attempt: undo.failures!,
        attemptsMax: UNDO_ATTEMPTS,
        error: undo.error,
      });
    if (error === undefined || !isBackingOff(record)) return delayReason(runAt);
    // New data for a `dedupe` key resets the attempts.
    return delayReason(runAt, {
      attempt: attempts || (record.failure?.attempt ?? 1),
      attemptsMax,
      error,
    });
  }

  async #ofWait(
    { runAt = NEVER, waits, brood: familyId }: JobRecord,
    wait: StoredWait,
  ): Promise<JobReason> {
    const name = JSON.stringify(wait.name);
    // `runAt` is the earliest deadline, and the record does not say whose.
    const ownsDeadline = waits!.filter(({ kind, why }) => kind !== "children" || why).length === 1;
    const deadline = runAt < NEVER ? { until: runAt } : {};
    const until = runAt < NEVER && ownsDeadline ? ` until ${timeText(runAt)}` : "";
    if (wait.isMessage)
      return {
        kind: "signal",
        message: `It is waiting for a message in step ${name}${until}.`,
        ...deadline,
      };
    if (wait.isBackoff && wait.failedAt === undefined)
      return {
        kind: "scheduled",
        message: `It is delayed in step ${name}${until}: ${wait.why}.`,
        ...deadline,
      };
    if (wait.isBackoff)
      return {
        kind: "backoff",
        message: `It is backing off in step ${name}${until}: ${wait.why}.`,
        ...deadline,
      };
    switch (wait.kind) {
      case "sleep":
        return { kind: "sleep", message: `It is sleeping in step ${name}${until}.`, ...deadline };
      case "signal":
        return {
          kind: "signal",
          message: `It is waiting for the signal ${name}${until}.`,
          ...deadline,
        };
      case "job": {
        const message = `It is behind job ${name}, which has the same dedupe key.`;
        return { kind: "job", message, behind: wait.name };
      }
      case "children": {
        if (wait.why !== undefined)
          return { kind: "children", message: `It is waiting in step ${name}: ${wait.why}.` };
        const prefix = this.#store.keys.children(familyId!, wait.name);
        const { count } = await this.#store.read({ prefix }, { ...this.#options, countOnly: true });
        return { ...childrenReason(count, wait.name), ...deadline };
      }
      default:
        return assertNever(wait.kind);
    }
  }

  /** Resolves to `undefined` if the group does not hold the job back. */
  async #ofGroup(id: string, group: string): Promise<JobReason | undefined> {
    if (!this.#groups.has(group)) this.#groups.set(group, this.#readFront(group));
    const { nextId, holder, slots, retryAt } = await this.#groups.get(group)!;
    const { groupConcurrency, groupRate } = this.#capacity.config;
    if (nextId === id || holder?.id === id) return undefined;
    const isFull = slots >= groupConcurrency;
    if (retryAt !== undefined && (!isFull || holder?.record.isThrottled))
      return groupRateReason(group, groupRate!, retryAt);
    if (holder === undefined) return undefined;
    const { record, active } = holder;
    const cause =
      active === undefined && record.state === "delayed"
        ? await this.#ofDelayed(record)
        : undefined;
    const place = `It is behind job ${JSON.stringify(holder.id)} of its group ${JSON.stringify(group)}`;
    let rest = "That job is active.";
    if (cause !== undefined) rest = cause.message.replace(/^It/, "That job");
    else if (active === undefined)
      rest = `That job is waiting too. ${capacityReason(this.#capacity).message}`;
    const until = cause?.until === undefined ? {} : { until: cause.until };
    const reason = { kind: "group", message: `${place}. ${rest}`, behind: holder.id } as const;
    if (groupConcurrency === 1 || !isFull) return { ...reason, ...until };
    const limit = `The group is at its concurrency limit of ${counted(groupConcurrency, "job")}.`;
    return { ...reason, message: `${reason.message} ${limit}`, groupLimit: "concurrency" };
  }

  async #readFront(group: string): Promise<GroupFront> {
    const store = this.#store;
    const prefix = store.keys.slots(group);
    const { groupRate } = this.#capacity.config;
    const [[next], slots, rateUse] = await Promise.all([
      store.values([store.keys.next(group)], this.#options),
      store.read({ prefix }, { ...this.#options, limit: 1, keysOnly: true }),
      groupRate && readRateUse(store, group, groupRate, this.#options),
    ]);
    const nextId = next && parse<NextEntry>(next).id;
    const holderId =
      nextId ?? (slots.entries[0] && textOf(slots.entries[0].key).slice(prefix.length));
    const [holder] = await readHeads(
      store,
      holderId === undefined ? [] : [holderId],
      this.#options,
    );
    return { nextId, holder, slots: slots.count, retryAt: rateUse?.retryAt };
  }
}
