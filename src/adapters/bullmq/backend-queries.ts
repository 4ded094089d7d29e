import { EventEmitter } from "node:events";
import type { DependenciesOpts, IQueueBackend, JobJson, JobState, JobType } from "bullmq";
import { keysOfState, keysUpTo } from "./bulk.ts";
import { clientList } from "./clients.ts";
import { dataMissing, unsupported } from "./errors.ts";
import { CHILD_LISTS, type ChildList } from "./jobs/children.ts";
import { holderOf } from "./jobs/deduplication.ts";
import { isAmbiguous, readChildIds, splitJobKey } from "./jobs/job-key.ts";
import { type JobRecord, stateOf, toJobJson } from "./jobs/job-record.ts";
import { logKey } from "./jobs/logs.ts";
import { metricsOf } from "./jobs/metrics.ts";
import type { SchedulerRecord } from "./jobs/schedulers.ts";
import { numberOf } from "./numbers.ts";
import { QueueKeys, sortKey, splitLast } from "./queue-keys.ts";
import { isMaxed, type Meta, metaOf, rateDelayOf, rateWindowOf } from "./queue-meta.ts";
import type { Batcher } from "./store/batcher.ts";
import {
  parsed,
  readCounts,
  readEntries,
  readJson,
  readSlice,
  readTexts,
  slice,
} from "./store/reads.ts";

type Result<Method extends "getDependencies" | "paginate"> = Awaited<
  ReturnType<IQueueBackend[Method]>
>;

const childrenPerPage = 20;
/** Redis keeps these states in lists, which BullMQ expects newest first, and reverses itself. */
const listStates: readonly string[] = ["wait", "waiting", "active"];

/** The methods of `IQueueBackend` that change nothing. */
export class BackendQueries extends EventEmitter {
  protected readonly store: Batcher;
  protected readonly queue: QueueKeys;

  constructor(store: Batcher, qualifiedName: string) {
    super();
    this.store = store;
    this.queue = new QueueKeys(qualifiedName);
  }

  get qualifiedName(): string {
    return this.queue.qualifiedName;
  }

  toKey(type: string): string {
    return `${this.qualifiedName}:${type}`;
  }

  /** `getFlow` calls this with the keys that `getDependencies` has just returned. */
  parseNodeKey(key: string): { prefix: string; queueName: string; id: string } {
    const listedId = isAmbiguous(key) ? this.#listedChild(key).id : undefined;
    const { qualifiedName, id } = splitJobKey(key, listedId);
    const [prefix, queueName] = splitLast(qualifiedName);
    return { prefix, queueName, id };
  }

  clientName(suffix = ""): string {
    const [prefix, name] = splitLast(this.qualifiedName);
    return `${prefix}:${Buffer.from(name).toString("base64")}${suffix}`;
  }

  async getClientList(): Promise<string[]> {
    return [await clientList(this.store, this.queue)];
  }

  getJobData(jobId: string): Promise<JobJson | undefined> {
    return this.#readJob(this.queue, jobId);
  }

  async getState(jobId: string): Promise<JobState | "unknown"> {
    const record = await this.#record(jobId);
    return record === undefined ? "unknown" : stateOf(record);
  }

  async isJobInState(state: string, jobId: string): Promise<boolean> {
    keysOfState(this.queue, state);
    return (await this.getState(jobId)) === (state === "wait" ? "waiting" : state);
  }

  async isFinished(jobId: string, withValue = false): Promise<number | [number, string]> {
    const record = await this.#record(jobId);
    let result: [number, string] = [0, ""];
    if (record === undefined) result = [-1, `Missing key for job ${this.toKey(jobId)}. isFinished`];
    else if (record.index === "completed") result = [1, record.returnvalue ?? "null"];
    else if (record.index === "failed") result = [2, record.failedReason ?? ""];
    return withValue ? result : result[0];
  }

  async getJobLogs(
    jobId: string,
    start: number,
    end: number,
    asc: boolean,
  ): Promise<{ logs: string[]; count: number }> {
    const { extra = "", logs: [from, to] = [0, 0] } = (await this.#record(jobId)) ?? {};
    if (from === to) return { logs: [], count: 0 };
    const prefix = this.queue.extra(extra);
    const keys = { start: logKey(prefix, from), end: logKey(prefix, to) };
    const entries = await readSlice(this.store, keys, { start, end, asc });
    return { logs: entries.map(({ text }) => text), count: to - from };
  }

  async getCounts(types: JobType[], dueBefore?: number): Promise<number[]> {
    const { queue } = this;
    const ranges = types.map((type) => {
      const isBounded = type === "delayed" && dueBefore !== undefined;
      return isBounded ? keysUpTo(queue.index.delayed, dueBefore - 1) : keysOfState(queue, type);
    });
    return await readCounts(this.store, ranges);
  }

  async getCountsPerPriority(priorities: number[]): Promise<number[]> {
    const { ready } = this.queue.index;
    const ranges = priorities.map((priority) => ({
      prefix: ready + sortKey(numberOf(priority), "priority"),
    }));
    return await readCounts(this.store, ranges);
  }

  getRanges(types: JobType[], start = 0, end = 1, asc = false): Promise<[string][]> {
    const ranges = types.map(async (type) => {
      if (type === "repeat")
        return slice(await this.#schedulers(asc), start, end).map(([id]) => id);
      const keys = keysOfState(this.queue, type);
      const ids = (await readSlice(this.store, keys, { start, end, asc })).map(({ text }) => text);
      return asc && listStates.includes(type) ? ids.reverse() : ids;
    });
    return Promise.all(ranges) as Promise<[string][]>;
  }

  async getDependencyCounts(jobId: string, types: string[]): Promise<number[]> {
    const extra = await this.#extraOf(jobId);
    return await readCounts(
      this.store,
      types.map((list) => ({ prefix: `${extra}${list}/` })),
    );
  }

  async getDependencies(
    jobId: string,
    opts: DependenciesOpts = {},
  ): Promise<Result<"getDependencies">> {
    const extra = await this.#extraOf(jobId);
    const isPaged = CHILD_LISTS.some((list) => opts[list]);
    const result: Record<string, unknown> = {};
    const pages: [string, string][][] = [];
    for (const list of CHILD_LISTS.filter((one) => !isPaged || opts[one])) {
      const { cursor = 0, count = childrenPerPage } = opts[list] ?? {};
      const end = numberOf(cursor) + numberOf(count);
      // Reading one child more than the page holds shows whether there is another page.
      const read = await this.#children(extra, list, cursor, isPaged ? end : -1);
      const page = isPaged ? read.slice(0, count) : read;
      pages.push(page);
      if (list === "unprocessed" || list === "failed") result[list] = page.map(([key]) => key);
      else if (list === "ignored") result[list] = Object.fromEntries(page);
      else result[list] = Object.fromEntries(page.map(([key, text]) => [key, JSON.parse(text)]));
      const name = `next${list.charAt(0).toUpperCase()}${list.slice(1)}Cursor`;
      if (isPaged) result[name] = read.length > count || list === "failed" ? end : 0;
    }
    const ids = await this.#childIds(extra, pages.flat());
    this.store.shrinkIfIdle();
    for (const [key, id] of ids) this.#listedChild(key).id = id;
    return result;
  }

  async getProcessedChildrenValues(jobId: string): Promise<Record<string, string>> {
    return Object.fromEntries(await this.#children(await this.#extraOf(jobId), "processed"));
  }

  async getIgnoredChildrenFailures(jobId: string): Promise<Record<string, string>> {
    return Object.fromEntries(await this.#children(await this.#extraOf(jobId), "ignored"));
  }

  async paginate(
    key: string,
    { start, end, fetchJobs }: { start: number; end: number; fetchJobs?: boolean },
  ): Promise<Result<"paginate">> {
    const [jobKey, kind] = splitLast(key);
    const list = kind === "dependencies" ? "unprocessed" : kind;
    const own = this.toKey("");
    if (!jobKey.startsWith(own) || (list !== "unprocessed" && list !== "processed")) {
      throw unsupported(`paginating ${key}, only the children of a job`);
    }
    const extra = await this.#extraOf(jobKey.slice(own.length));
    const [total = 0] = await readCounts(this.store, [{ prefix: `${extra}${list}/` }]);
    const page = await this.#children(extra, list, start, end);
    const items = page.map(([id, text]) =>
      list === "processed" ? { id, v: JSON.parse(text) } : { id },
    );
    const ids = await this.#childIds(extra, fetchJobs ? page : []);
    const jobs = await Promise.all(
      (fetchJobs ? items : []).map(({ id }) => {
        const { qualifiedName, id: jobId } = splitJobKey(id, ids.get(id));
        return this.#readJob(new QueueKeys(qualifiedName), jobId);
      }),
    );
    // `jobs` lines up with `items`, so a child that was removed gets an empty job, as in Redis.
    return { cursor: "0", items, total, jobs: jobs.map((job) => job ?? ({} as JobJson)) };
  }

  getDeduplicationJobId(id: string): Promise<string | null> {
    return this.store.run((draft) => holderOf(draft, this.queue, id)?.jobId ?? null);
  }

  async getJobScheduler(id: string): Promise<[string[] | null, string | null]> {
    const scheduler = await this.#scheduler(id);
    if (scheduler === undefined) return [null, null];
    return [Object.entries(scheduler.fields).flat() as string[], String(scheduler.next)];
  }

  async isJobScheduler(id: string): Promise<boolean> {
    return (await this.#scheduler(id)) !== undefined;
  }

  async getJobSchedulerData(id: string): Promise<Record<string, string>> {
    return ((await this.#scheduler(id))?.fields ?? {}) as Record<string, string>;
  }

  async getJobSchedulersRange(start: number, end: number, asc: boolean): Promise<string[]> {
    const page = slice(await this.#schedulers(asc), start, end);
    return page.flatMap(([id, next]) => [id, String(next)]);
  }

  async getJobSchedulersCount(): Promise<number> {
    return (await this.getCounts(["repeat"]))[0] ?? 0;
  }

  isMaxed(): Promise<boolean> {
    return this.store.run((draft) => isMaxed(draft, this.queue));
  }

  getRateLimitTtl(maxJobs?: number): Promise<number> {
    const { queue } = this;
    return this.store.run((draft) => {
      const max = maxJobs || metaOf(draft, queue).max;
      if (max !== undefined) return rateDelayOf(draft, queue, Number(max));
      // Redis reports -2 for a key that does not exist.
      return rateWindowOf(draft, queue)?.leftMs ?? -2;
    });
  }

  async getMetrics(type: string, start = 0, end = -1): Promise<[string[], string[], number]> {
    const [totals, points] = await this.store.run((draft) => metricsOf(draft, this.queue, type));
    return [totals.map(String), slice(points, start, end).map(String), points.length];
  }

  async getQueueMeta(): Promise<Record<string, string>> {
    return ((await readJson<Meta>(this.store, this.queue.meta)) ?? {}) as Record<string, string>;
  }

  async getQueueMetaFields(fields: string[]): Promise<(string | null)[]> {
    const meta = new Map(Object.entries(await this.getQueueMeta()));
    return fields.map((field) => meta.get(field) ?? null);
  }

  async getQueueMetaField(field: string): Promise<string | null> {
    return (await this.getQueueMetaFields([field]))[0] ?? null;
  }

  async hasQueueMetaField(field: string): Promise<boolean> {
    return (await this.getQueueMetaField(field)) !== null;
  }

  async #record(jobId: string): Promise<JobRecord | undefined> {
    return await readJson(this.store, this.queue.of("job", jobId));
  }

  async #readJob(queue: QueueKeys, id: string): Promise<JobJson | undefined> {
    const [text, data] = await readTexts(this.store, [queue.of("job", id), queue.of("data", id)]);
    const record = parsed<JobRecord>(text);
    if (record === undefined) return undefined;
    if (data === undefined) throw dataMissing(id);
    return toJobJson(id, record, data);
  }

  /** Returns the prefix of a job's children, which has no keys if it never had any. */
  async #extraOf(jobId: string): Promise<string> {
    return this.queue.extra((await this.#record(jobId))?.extra ?? "");
  }

  async #children(
    extra: string,
    list: ChildList,
    start = 0,
    end = -1,
  ): Promise<[string, string][]> {
    const prefix = `${extra}${list}/`;
    const entries = await readSlice(this.store, { prefix }, { start, end, asc: true });
    return entries.map(({ key, text }) => [decodeURIComponent(key.slice(prefix.length)), text]);
  }

  #childIds(extra: string, children: readonly [string, string][]): Promise<Map<string, string>> {
    const jobKeys = children.map(([jobKey]) => jobKey);
    return readChildIds((keys) => readTexts(this.store, keys), extra, jobKeys);
  }

  #listedChild(jobKey: string): { id?: string } {
    return this.store.cache.memo(`child ${jobKey}`, () => ({}));
  }

  async #scheduler(id: string): Promise<SchedulerRecord | undefined> {
    return await readJson(this.store, this.queue.of("scheduler", id));
  }

  /** Returns the ids of all schedulers with their next times, sorted by those. */
  async #schedulers(asc: boolean): Promise<[string, number][]> {
    const prefix = this.queue.schedulers;
    const entries = await readEntries(this.store, { prefix });
    const all = entries.map(({ key, text }): [string, number] => {
      return [
        decodeURIComponent(key.slice(prefix.length)),
        (JSON.parse(text) as SchedulerRecord).next,
      ];
    });
    // Redis breaks a tie by the bytes of the id, whose escaped form in a key sorts differently.
    all.sort((a, b) => a[1] - b[1] || Buffer.compare(Buffer.from(a[0]), Buffer.from(b[0])));
    return asc ? all : all.reverse();
  }
}
