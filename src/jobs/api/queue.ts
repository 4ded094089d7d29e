import {
  checkNoOptions,
  hasOptions,
  rejectOptions,
} from "../../client/api/arguments/no-options.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { traced } from "../../client/api/traced.ts";
import type { Check } from "../../coordination/map/codec.ts";
import { withClient } from "../../coordination/promised/with-client.ts";
import { runningOn } from "../../coordination/recipe-ports.ts";
import { inTurn } from "../../coordination/records/update-turns.ts";
import type { Transaction } from "../../coordination/transact/transaction.ts";
import { checkIn } from "../../coordination/validate/validator.ts";
import { readHistory } from "../history/read-history.ts";
import { inspectJob, listPage, readStatus, searchPage } from "../inspect/inspect-queue.ts";
import { retryAll, runAllNow } from "../inspect/restart-jobs.ts";
import { groupFailures } from "../inspect/scan/group-failures.ts";
import { sourceOf } from "../inspect/source-of.ts";
import { addJobs } from "../store/add-jobs.ts";
import { Bulk, type Repair } from "../store/bulk.ts";
import { configureQueue } from "../store/configure.ts";
import { followJob } from "../store/follow-job.ts";
import { historySourceOf } from "../store/history-source.ts";
import { JobAdder } from "../store/job-adder.ts";
import { RESULT_BYTES_MAX } from "../store/journal-entry.ts";
import { postMessage } from "../store/mailbox.ts";
import {
  type AddRules,
  type PreparedJob,
  prepareJob,
  rulesOfQueues,
  storableJson,
} from "../store/prepare-job.ts";
import type { QueueChange } from "../store/queue-change.ts";
import type { ConfigChange } from "../store/queue-config.ts";
import { QueueEvents } from "../store/queue-events.ts";
import { QueueStore } from "../store/queue-store.ts";
import { awaitResult, countJobs, readJobs } from "../store/read-jobs.ts";
import { readOutput } from "../store/read-output.ts";
import {
  cancelAll,
  cancelJob,
  changeJob,
  deleteQueue,
  removeAll,
  removeJob,
  retryJob,
} from "../store/repairs.ts";
import {
  listSchedules,
  pauseSchedule,
  planOf,
  putSchedule,
  readSchedule,
  removeSchedule,
} from "../store/schedules.ts";
import { cancelGracefully, runNow, sendSignal } from "../store/waits.ts";
import { Batches } from "../worker/batches.ts";
import { inlineHandlers } from "../worker/handlers.ts";
import { IsolatedHandlers } from "../worker/isolated/isolated-handlers.ts";
import { QueueWorker } from "../worker/queue-worker.ts";
import {
  checkAdd,
  checkAddMany,
  checkCancel,
  checkCancelAll,
  checkChange,
  checkConfigure,
  checkCounts,
  checkEvents,
  checkFollow,
  checkHistory,
  checkId,
  checkList,
  checkOutput,
  checkPost,
  checkQueue,
  checkRemoveAll,
  checkRetry,
  checkSchedule,
  checkSchedules,
  checkSend,
  checkWork,
  checkWorkInBatches,
  isNewJob,
} from "./argument-checks.ts";
import type {
  BulkOptions,
  FailureReport,
  FailuresOptions,
  RetryAllOptions,
  RunAllNowOptions,
} from "./failure-types.ts";
import type { BatchHandler, JobHandler } from "./handler-types.ts";
import type { JobDetails, QueueMinute, QueueStatus } from "./inspection-types.ts";
import type {
  AddManyOptions,
  AddOptions,
  AddResult,
  CancelOptions,
  ChangeOptions,
  FollowOptions,
  JobCounts,
  JobDefaults,
  JobEvents,
  JobInfo,
  JobPage,
  JobState,
  ListOptions,
  NewJob,
  PostOptions,
  QueueOptions,
  QueueSettings,
  RetryOptions,
} from "./job-types.ts";
import type { OutputEvent, OutputOptions } from "./output-types.ts";
import { queueRoutes } from "./queue-routes.ts";
import type {
  JobSchedule,
  JobScheduleOptions,
  SchedulePage,
  SchedulesOptions,
} from "./schedule-types.ts";
import type { SearchOptions, SearchPage } from "./search-types.ts";
import { checkFailures, checkListFilter, checkSearch, selectionOf } from "./selection-checks.ts";
import { isTracing, traceSend } from "./trace-spans.ts";
import type { BatchOptions, Worker, WorkOptions } from "./worker-types.ts";

/**
 * Returns the job queue with this name. Every process that uses the name gets the same jobs. A
 * queue needs no setup and no closing.
 *
 * A job runs again if its worker dies. So write your handler in such a way that running it twice
 * does no harm.
 *
 * @example
 * const mails = queue<{ to: string }>(engine.client(), "mails");
 * await mails.add({ to: "ann@example.com" });
 * await using worker = mails.work((job) => send(job.data), { concurrency: 8 });
 * @throws EngineError `INVALID_REQUEST` if the name is empty or too long, or an option is invalid
 */
export function queue<Data = unknown, Result = unknown>(
  client: EngineClient | PromiseLike<EngineClient>,
  name: string,
  options?: QueueOptions<Data>,
): Queue<Data, Result> {
  checkQueue({ client, name, options });
  const check = checkIn("queue", options ?? {});
  const create = (given: EngineClient) =>
    new Queue<Data, Result>(given, name, check, options?.defaults ?? undefined);
  return "then" in client ? withClient(client, create, queueRoutes(name)) : create(client);
}

/**
 * A job queue, as `queue` returns it. Each change that you make through a queue is applied exactly
 * once. A call rejects with the outcome `unknown` only if the store stays unreachable for 30
 * seconds.
 */
export class Queue<Data = unknown, Result = unknown> {
  readonly name: string;
  readonly #store: QueueStore;
  readonly #adder: JobAdder;
  readonly #rules: AddRules & { readonly check: Check<Data> | undefined };

  /** Use `queue` instead of calling the constructor. */
  constructor(client: EngineClient, name: string, check?: Check<Data>, defaults?: JobDefaults) {
    this.name = name;
    this.#store = new QueueStore(client, name);
    this.#adder = new JobAdder(this.#store);
    this.#rules = { check, defaults };
    rulesOfQueues.set(this, this.#rules);
  }

  /**
   * Adds a job, and resolves to `{ id, added }` once the job is on disk. `data` is JSON of up to 1
   * MiB. The job starts as soon as a worker is free, or after `delayMs` milliseconds. With the
   * option `tx`, the job is stored when that transaction commits.
   *
   * @example
   * await mails.add({ to: "ann@example.com" }, { id: "welcome-ann", delayMs: 60_000 });
   * @throws EngineError `INVALID_REQUEST` if an option is invalid, or the data is not JSON, exceeds
   *   1 MiB or fails the check; `RATE_LIMITED` if the queue is full; `DISK_FULL` if the store is
   *   full, and removing completed jobs cannot make room
   */
  async add(data: Data, options?: AddOptions): Promise<AddResult> {
    checkAdd(options);
    const context = { where: "add", now: this.#store.now() };
    const job = prepareJob(data, options ?? {}, this.#rules, context);
    const [result] = await this.#add([job], options?.tx);
    return result!;
  }

  /**
   * Adds jobs in order. If one is invalid or the queue cannot take them all, none is added. Up to
   * 1,000 jobs with 1 MiB of data are stored atomically. More are stored in parts, and a failure
   * after the first part rejects with `OUTCOME_UNKNOWN`, which says how many were stored.
   *
   * @example
   * const addresses = ["ann@example.com", "bob@example.com"];
   * await mails.addMany(addresses.map((to) => ({ data: { to }, id: `welcome-${to}` })));
   * @throws EngineError as `add` does
   */
  async addMany(jobs: readonly NewJob<Data>[], options?: AddManyOptions): Promise<AddResult[]> {
    checkAddMany({ jobs, options });
    const now = this.#store.now();
    const prepared = Array.from(jobs, (job, at) => {
      isNewJob(job, "addMany", `jobs[${at}]`);
      return prepareJob(job.data, job, this.#rules, { where: `addMany: jobs[${at}]`, now });
    });
    return prepared.length === 0 ? [] : await this.#add(prepared, options?.tx);
  }

  /**
   * Stores a schedule that adds a job with `data` at each time of a cron expression. Any worker of the
   * queue adds that job, exactly once. The handler finds the id and the time in `job.schedule`.
   *
   * A schedule with the same id is replaced, but stays paused if it was. So a program may call this at
   * every start. A new expression applies from now on.
   *
   * @example
   * await mails.schedule("digest-ann", "0 9 * * MON", { to: "ann@example.com" }, { timezone: "Europe/Berlin" });
   * @throws EngineError `INVALID_REQUEST` if the id is empty or over 400 bytes, or the expression, time zone,
   *   data or an option is invalid; `DISK_FULL`
   */
  async schedule(
    id: string,
    cron: string,
    data: Data,
    options?: JobScheduleOptions,
  ): Promise<JobSchedule<Data>> {
    checkSchedule({ id, cron, options });
    const { plan, job } = planOf(id, cron, data, options ?? {}, this.#rules);
    const put = (change: QueueChange) => putSchedule(change, id, plan, job);
    return (await this.#changeSchedule(id, "change", put, options)) as JobSchedule<Data>;
  }

  /** Returns a stored schedule, or `undefined` if it does not exist. */
  async getSchedule(id: string, options?: CallOptions): Promise<JobSchedule<Data> | undefined> {
    checkId("getSchedule", id, options);
    return (await readSchedule(this.#store, id, options)) as JobSchedule<Data> | undefined;
  }

  /**
   * Lists the stored schedules, sorted by id.
   *
   * @example
   * const { schedules } = await mails.schedules({ limit: 20 });
   * for (const { id, nextAt } of schedules) console.log(id, nextAt);
   * @throws EngineError `INVALID_REQUEST` if an option is invalid, or any error of a read
   */
  async schedules(options?: SchedulesOptions): Promise<SchedulePage<Data>> {
    checkSchedules(options);
    return (await listSchedules(this.#store, options ?? {})) as SchedulePage<Data>;
  }

  /** Stops a schedule from adding jobs. Resolves to false if there is no such schedule. */
  async pauseSchedule(id: string, options?: ChangeOptions): Promise<boolean> {
    checkChange("pauseSchedule", id, options);
    return await this.#changeSchedule(id, "move", (one) => pauseSchedule(one, id, true), options);
  }

  /** Undoes `pauseSchedule`. The times of the pause get no jobs. Resolves to false if there is no such schedule. */
  async resumeSchedule(id: string, options?: ChangeOptions): Promise<boolean> {
    checkChange("resumeSchedule", id, options);
    const resume = (change: QueueChange) => pauseSchedule(change, id, undefined);
    return await this.#changeSchedule(id, "move", resume, options);
  }

  /** Removes a schedule, but not the jobs that it has added. Resolves to false if there is no such schedule. */
  async removeSchedule(id: string, options?: ChangeOptions): Promise<boolean> {
    checkChange("removeSchedule", id, options);
    return await this.#changeSchedule(id, "move", (one) => removeSchedule(one, id), options);
  }

  /**
   * Starts a worker, which calls `handler` for each job until you close the worker. The worker runs
   * one job at a time, unless you set `concurrency`. The handler's return value becomes the job's
   * result. If the handler throws, the job is retried after a delay, up to 5 attempts in all by
   * default.
   *
   * Closing the engine closes its workers first. Running jobs then get 3.5 seconds to finish. To
   * give them longer, raise the engine's `closeTimeoutMs`, which is 5 seconds by default. The last
   * 1.5 seconds of `closeTimeoutMs` are reserved for returning unfinished jobs to the queue. If
   * `closeTimeoutMs` is under 3 seconds, its second half is reserved instead.
   *
   * `handler` may also be the URL or path of a file whose default export is the handler. That
   * handler runs in threads or child processes; see the option `isolation`. If the file cannot be
   * loaded, the worker returns the job to the queue without counting the attempt. The worker then
   * stops, and `worker.closed` resolves with the error.
   *
   * @example
   * await using worker = mails.work(async (job) => {
   *   await send(job.data, { idempotencyKey: job.idempotencyKey, signal: job.signal });
   * });
   * await using resizer = images.work(new URL("./resize.mjs", import.meta.url), { concurrency: 4 });
   * @throws EngineError `INVALID_REQUEST` if an option is invalid, or `handler` is a file and d-engine
   *   is bundled; `CLOSED` if the engine is closing
   */
  work(handler: JobHandler<Data, Result> | URL | string, options?: WorkOptions<Data>): Worker {
    checkWork(handler, options);
    const handlers =
      typeof handler === "function"
        ? inlineHandlers(handler, options?.concurrency ?? 1)
        : new IsolatedHandlers<Data>(handler, options);
    return new QueueWorker(this.#store, {
      options: { ...options },
      handlers,
      given: typeof handler === "function" ? handler : String(handler),
      check: this.#rules.check,
    });
  }

  /**
   * Like `work`, with a handler that takes up to `size` jobs at once. Each job keeps its own attempts.
   *
   * @example
   * await using worker = mails.workInBatches(async (jobs) => {
   *   const replies = await sendAll(jobs.map((job) => job.data));
   *   return replies.map((reply) => (reply.ok ? reply.id : new Error(reply.reason)));
   * }, { size: 100 });
   * @throws EngineError as `work` does
   */
  workInBatches(handler: BatchHandler<Data, Result>, options: BatchOptions<Data>): Worker {
    checkWorkInBatches({ handler, options, size: options?.size });
    const handlers = new Batches(this.#store.clock, handler, options);
    return new QueueWorker(this.#store, {
      options: { ...options },
      handlers,
      given: handler,
      check: this.#rules.check,
    });
  }

  /**
   * Sends a signal to a job. The job receives `value` from its call of `job.waitFor(name)`, even if
   * it makes that call later. The value is JSON of up to 1 MB, and `undefined` arrives as `null`.
   *
   * Resolves to false, and stores nothing, in these cases:
   *
   * - The job does not exist, or has finished.
   * - The job has already received a signal with this name.
   * - The job's wait for this signal has timed out.
   *
   * @example
   * if (!(await videos.send(id, "approved", { by: "ann" }))) console.log("too late");
   * @throws EngineError `INVALID_REQUEST` if the value is invalid, or the job has `stepsMax` signals;
   *   `DISK_FULL`
   */
  async send(id: string, name: string, value?: unknown, options?: ChangeOptions): Promise<boolean> {
    checkSend({ id, name, options });
    const store = this.#store;
    const signal = { name, json: storableJson(value ?? null, "send: the value", RESULT_BYTES_MAX) };
    const send = (change: QueueChange) => sendSignal(change, id, signal);
    if (options?.tx) return await store.changesIn(options.tx).inTurn(store, send);
    return await runningOn(store.client, () => store.change(send));
  }

  /**
   * Appends a message to a job's mailbox, from which `job.receive` takes the messages in order. The
   * value is JSON of up to 1 MB, and `undefined` arrives as `null`.
   *
   * Resolves to false, and stores nothing, if the job does not exist or has finished. It also does so
   * if the job has already got a message with the same `options.id`.
   *
   * @example
   * await videos.post(id, { comment: "Nice!" }, { id: "webhook-17" });
   * @throws EngineError `INVALID_REQUEST` if the value is invalid, or the job has been sent `stepsMax`
   *   messages or 16 MiB; `DISK_FULL`
   */
  async post(id: string, value?: unknown, options?: PostOptions): Promise<boolean> {
    checkPost({ id, options });
    const store = this.#store;
    const { client, keys } = store;
    const json = storableJson(value ?? null, "post: the value", RESULT_BYTES_MAX);
    const message = { id: options?.id ?? undefined, json };
    const post = (change: QueueChange) => postMessage(change, id, message);
    if (options?.tx) return await store.changesIn(options.tx).inTurn(store, post);
    // Taking turns keeps the order of this process's calls, and spares them conflicts.
    return await runningOn(client, () =>
      inTurn(client, keys.message(id), {}, () => store.change(post)),
    );
  }

  /** Returns a job, or `undefined` if it does not exist. Its data is not passed through the check. */
  async get(id: string, options?: CallOptions): Promise<JobInfo<Data, Result> | undefined> {
    checkId("get", id, options);
    const [job] = await readJobs(this.#store, [id], options);
    return job as JobInfo<Data, Result> | undefined;
  }

  /**
   * Like `get`, with the reason why the job is not running, its attempts and its steps.
   *
   * @example
   * const job = await mails.inspect("welcome-ann");
   * console.log(job?.reason?.message); // The queue has no worker.
   */
  async inspect(id: string, ...extra: []): Promise<JobDetails<Data, Result> | undefined> {
    checkNoOptions("inspect", extra);
    checkId("inspect", id);
    return (await inspectJob(this.#store, id)) as JobDetails<Data, Result> | undefined;
  }

  /**
   * Returns the queue's counts, workers and limits, and why its waiting jobs do not start. Resolves to
   * `undefined` if the queue has never been used.
   *
   * @example
   * const status = await mails.status();
   * if (status?.reason?.kind === "no-worker") console.warn(status.reason.message);
   */
  status(...extra: []): Promise<QueueStatus | undefined> {
    if (hasOptions(extra)) return rejectOptions("status", extra);
    return readStatus(this.#store);
  }

  /**
   * Waits until a job has finished, and returns what its handler returned. By default it waits
   * without a time limit.
   *
   * @throws JobFailedError if the job has failed
   * @throws EngineError `KEY_NOT_FOUND` if the job does not exist or is canceled; `DISK_FULL` if it
   *   has completed, but the store had no room for its result; `WAIT_TIMEOUT`
   */
  async result(id: string, options?: CallOptions): Promise<Result> {
    checkId("result", id, options);
    return (await awaitResult(this.#store, id, options ?? {})) as Result;
  }

  /**
   * Yields a job as it is now, and again whenever its state or progress has changed. A slow reader
   * gets only the newest. It ends after yielding the job as `completed` or `failed`.
   *
   * @example
   * for await (const job of videos.follow(id)) console.log(job.state, job.progress);
   * @throws EngineError `KEY_NOT_FOUND` if the job does not exist or is canceled; `CLOSED`
   */
  follow(id: string, options?: FollowOptions): AsyncIterableIterator<JobInfo<Data, Result>> {
    checkFollow({ id, options });
    return followJob(this.#store, id, options?.signal) as AsyncIterableIterator<
      JobInfo<Data, Result>
    >;
  }

  /**
   * Yields the values of `job.emit` in order, from any process, and ends once the job has completed or
   * failed. To resume after a disconnect, pass the `cursor` of the last event as `after`. An event of the
   * kind `restart` says that a step has started over, and which values are outdated.
   *
   * @example
   * for await (const event of videos.output(id)) if (event.kind === "value") console.log(event.value);
   * @throws EngineError `INVALID_REQUEST` if `after` is not a cursor; `KEY_NOT_FOUND` if the job does not
   *   exist, or is removed before the end of its output is read; the error of a read that has
   *   failed for a minute; `CLOSED`
   */
  output<Value = unknown>(
    id: string,
    options?: OutputOptions,
  ): AsyncIterableIterator<OutputEvent<Value>> {
    checkOutput({ id, options });
    return readOutput(this.#store, id, { ...options }) as AsyncIterableIterator<OutputEvent<Value>>;
  }

  /**
   * Yields the changes to all jobs of the queue from now on, in order, whichever process makes them.
   *
   * @example
   * for await (const event of mails.events()) if (event.kind === "failed") console.warn(event.id);
   */
  events(options?: FollowOptions): JobEvents<Result> {
    checkEvents({ options });
    return new QueueEvents(this.#store, options?.signal) as JobEvents<Result>;
  }

  /**
   * Lists the jobs in a state: waiting and delayed ones in the order in which they are due, and
   * finished ones newest first. Jobs that change their state meanwhile are left out.
   */
  async list(state: JobState, options?: ListOptions): Promise<JobPage<Data, Result>> {
    checkList({ state, options });
    checkListFilter(state, options);
    return (await listPage(this.#store, state, options ?? {})) as JobPage<Data, Result>;
  }

  /**
   * Groups the jobs that have failed or are backing off, by step and kind of error. Errors are of one kind
   * if they agree in name, code, cause and message, apart from ids, numbers and addresses.
   *
   * @example
   * const { groups } = await mails.failures();
   * const outage = groups.find((group) => group.pattern === "fetch failed");
   * if (outage) await mails.retryAll({ failure: outage.key });
   * @throws EngineError `INVALID_REQUEST` if an option is invalid, or any error of a read
   */
  async failures(options?: FailuresOptions): Promise<FailureReport> {
    checkFailures(options);
    const { limit, ...bounds } = options ?? {};
    return await groupFailures(sourceOf(this.#store, bounds), limit);
  }

  /**
   * Finds the jobs whose id or data contains `text`, in upper or lower case. A job with exactly that id
   * comes first. One call searches up to 10,000 jobs or 16 MiB of data; continue with its `next`.
   *
   * @example
   * const { jobs, scanned, total } = await mails.search("ann@example.com");
   * console.log(`${jobs.length} found in ${scanned} of ${total} jobs`);
   * @throws EngineError `INVALID_REQUEST` if the text is blank or over 400 characters, or an option is invalid
   */
  async search(text: string, options?: SearchOptions): Promise<SearchPage<JobInfo<Data, Result>>> {
    checkSearch({ text, options });
    return (await searchPage(this.#store, text, options ?? {})) as SearchPage<
      JobInfo<Data, Result>
    >;
  }

  /** Counts the jobs in each state. The cost does not depend on their number. */
  async counts(options?: CallOptions): Promise<JobCounts> {
    checkCounts(options);
    return await countJobs(this.#store, options);
  }

  /**
   * Returns the figures of the last 60 minutes, oldest first and ending with the current one. Workers
   * store them within three seconds, so they cover all processes, survive restarts, and include jobs
   * that are no longer kept. An idle queue stores nothing.
   *
   * - A worker that is killed loses its last seconds. While the store is full, figures may be held back.
   * - Past values of `waiting` may leave out jobs that were removed before they started.
   * - If over 5,000 jobs are waiting, past values of `waiting` are interpolated, and may be off by a
   *   tenth of that number. They may be `undefined` if the jobs have more than a few priorities or groups.
   *
   * @example
   * const failed = (await mails.history()).reduce((sum, minute) => sum + minute.failed, 0);
   * @throws EngineError `INVALID_REQUEST` if an option is invalid, or any error of a read
   */
  async history(options?: CallOptions): Promise<QueueMinute[]> {
    checkHistory(options);
    return await readHistory(historySourceOf(this.#store), options);
  }

  /**
   * Removes an unfinished job, and cancels its unfinished children. If the job is running,
   * `job.signal` aborts. The job is then removed when the handler ends, or after five seconds, and
   * its `onComplete` writes are dropped. Resolves to false if there is no such job.
   *
   * If steps of the job have an `undo`, a worker runs those first, and the job is removed afterward.
   *
   * With `graceful`, the handler gets a `JobCanceledError`, which it can catch. That happens only once,
   * so a later graceful call resolves to false.
   *
   * @example
   * await videos.cancel(id, { graceful: true });
   */
  async cancel(id: string, options?: CancelOptions): Promise<boolean> {
    checkCancel({ id, options });
    const repair = options?.graceful ? cancelGracefully : cancelJob;
    return await changeJob(this.#store, id, repair, options?.tx ?? undefined);
  }

  /** Like `cancel`, but it skips the undoing of steps, and also removes a completed or failed job. */
  remove(id: string, options?: ChangeOptions): Promise<boolean> {
    return this.#changeJob("remove", id, removeJob, options);
  }

  /**
   * Puts a failed job at the back of the queue, even if the queue is full. The job gets all its
   * attempts again, keeps its finished steps, and loses a `deadline` that has passed.
   * The step that has failed the job runs again.
   * Failed and unfinished children continue too, with their ids and their finished steps.
   *
   * If the job has undone its steps, it starts at the first of them, with new idempotency keys. If an undo
   * has failed, the job only continues its undoing.
   *
   * Resolves to false if there is no failed job with this id. It also resolves to false if an
   * unfinished job with the same `dedupe` key has newer data.
   *
   * @example
   * await videos.retry(id, { fromStep: "encode" });
   * @throws EngineError `INVALID_REQUEST` if the job has no step `fromStep`. Also if `fromStep` is
   *   missing although the handler ran further steps, such as a refund, after the last failure of a step
   *   with `attempts`.
   */
  async retry(id: string, options?: RetryOptions): Promise<boolean> {
    checkRetry({ id, options });
    const repair = retryJob({ fromStep: options?.fromStep ?? undefined });
    return await changeJob(this.#store, id, repair, undefined);
  }

  /**
   * Ends the delay, backoff or sleep of a job, so that it waits only for a worker. Resolves to false
   * if there is no such job. A job that waits for a signal, a message, children or another job is
   * not moved.
   */
  runNow(id: string, ...extra: []): Promise<boolean> {
    if (hasOptions(extra)) return rejectOptions("runNow", extra);
    return this.#changeJob("runNow", id, runNow);
  }

  /**
   * Calls `retry` for all jobs that have failed so far, oldest first, and resolves to their number. It
   * skips the jobs for which `retry` needs `fromStep`. The options select the jobs of one `group`, or with one
   * kind of `failure`.
   *
   * @throws EngineError `KEY_NOT_FOUND` if the queue does not exist; `OUTCOME_UNKNOWN` if an error
   *   interrupts it, in which case another call does the rest
   */
  async retryAll(options?: RetryAllOptions): Promise<number> {
    const selection = selectionOf("retryAll", options);
    return await this.#inBulk("retryAll", (bulk) => retryAll(bulk, selection), selection);
  }

  /**
   * Calls `runNow` for all delayed jobs, and resolves to the number that it has moved. This also ends
   * every sleep and planned delay. With `only` or `failure`, it ends only backoffs. Planned delays,
   * `RetryLater` and sleeps then keep their time, even a sleep beside a step that backs off.
   *
   * @example
   * await mails.runAllNow({ only: "backoff" });
   * @throws EngineError as `retryAll` does
   */
  async runAllNow(options?: RunAllNowOptions): Promise<number> {
    const selection = selectionOf("runAllNow", options);
    return await this.#inBulk("runAllNow", (bulk) => runAllNow(bulk, selection), selection);
  }

  /**
   * Calls `cancel` for all jobs in a state, or for those of one `group`, and resolves to their number.
   * Unlike `removeAll`, it lets them undo their steps.
   *
   * @example
   * await mails.cancelAll("delayed");
   * @throws EngineError as `retryAll` does
   */
  async cancelAll(state: "waiting" | "delayed" | "active", options?: BulkOptions): Promise<number> {
    checkCancelAll({ state });
    const selection = selectionOf("cancelAll", options);
    return await this.#inBulk("cancelAll", (bulk) => cancelAll(bulk, state), selection);
  }

  /**
   * Calls `remove` for all jobs in a state, or for those of one `group`, and resolves to their number.
   *
   * @example
   * await mails.removeAll("failed");
   * await mails.removeAll("waiting", { group: "tenant-7" });
   * @throws EngineError as `retryAll` does
   */
  async removeAll(state: JobState, options?: BulkOptions): Promise<number> {
    checkRemoveAll({ state });
    const selection = selectionOf("removeAll", options);
    return await this.#inBulk("removeAll", (bulk) => removeAll(bulk, state), selection);
  }

  /**
   * Removes all jobs, schedules and settings of the queue, and resolves to the number of jobs. Running jobs
   * are stopped, and no step is undone. The queue exists again as soon as a job is added, and for as long as it has workers.
   *
   * @throws EngineError as `retryAll` does. An interrupted call leaves the queue paused.
   */
  delete(...extra: []): Promise<number> {
    if (hasOptions(extra)) return rejectOptions("delete", extra);
    return this.#inBulk("delete", deleteQueue);
  }

  /** Stops all workers from claiming jobs. Running jobs finish, and `add` still works. */
  pause(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("pause", extra);
    return this.#configure({ isPaused: true });
  }

  /** Undoes `pause`, and ends a pause that a handler has asked for with `RetryLater`. */
  resume(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("resume", extra);
    return this.#configure({ isPaused: false });
  }

  /**
   * Changes the stored settings, which all processes follow.
   *
   * @example
   * await mails.configure({ concurrency: 20, rate: { max: 100, perMs: 1_000 } });
   * await mails.configure({ group: { concurrency: 3, rate: { max: 10, perMs: 1_000 } } });
   * @throws EngineError `INVALID_REQUEST` if a setting is out of range
   */
  async configure(settings: QueueSettings): Promise<void> {
    checkConfigure(settings);
    await this.#configure(settings);
  }

  #add(jobs: readonly PreparedJob[], tx: Transaction | undefined): Promise<AddResult[]> {
    if (!isTracing()) return this.#insert(jobs, tx);
    return traceSend(this.name, jobs, async (stamped, span) => {
      const results = await this.#insert(stamped, tx);
      if (results.length === 1) span.setJobId(results[0]!.id);
      return results;
    });
  }

  #insert(jobs: readonly PreparedJob[], tx: Transaction | undefined): Promise<AddResult[]> {
    const store = this.#store;
    if (tx) return store.changesIn(tx).inTurn(store, (change) => addJobs(change, jobs, tx));
    return traced(this.#adder.add(jobs));
  }

  async #changeJob(
    call: string,
    id: string,
    repair: Repair,
    options?: ChangeOptions,
  ): Promise<boolean> {
    checkChange(call, id, options);
    return await changeJob(this.#store, id, repair, options?.tx ?? undefined);
  }

  /** Taking turns keeps the order of this process's calls. */
  #changeSchedule<T>(
    id: string,
    how: "change" | "move",
    work: (change: QueueChange) => Promise<T>,
    options: ChangeOptions | undefined,
  ): Promise<T> {
    const store = this.#store;
    const { client, keys } = store;
    if (options?.tx) return store.changesIn(options.tx).inTurn(store, work);
    return runningOn(client, () => inTurn(client, keys.schedule(id), {}, () => store[how](work)));
  }

  #inBulk(
    call: string,
    work: (bulk: Bulk) => Promise<void>,
    { group }: BulkOptions = {},
  ): Promise<number> {
    return runningOn(this.#store.client, () => Bulk.run(this.#store, call, work, group));
  }

  async #configure(settings: ConfigChange): Promise<void> {
    const store = this.#store;
    await runningOn(store.client, () => configureQueue(store, settings));
  }
}
