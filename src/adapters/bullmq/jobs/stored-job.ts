import { dateMsOf } from "../../../coordination/recipe-ports.ts";
import { delayMark } from "../../../jobs/core/delay-mark.ts";
import { WORKERS } from "../../../jobs/core/presence.ts";
import { refusals } from "../errors.ts";
import { emit, wake } from "../events.ts";
import { numberOf } from "../numbers.ts";
import { escaped, type Index, QueueKeys, sortKey } from "../queue-keys.ts";
import { metaOf } from "../queue-meta.ts";
import { endOf } from "../store/cache.ts";
import type { Draft } from "../store/draft.ts";
import { checkAtCommit } from "./check-job.ts";
import type { JobName } from "./job-key.ts";
import type { JobRecord } from "./job-record.ts";
import { readyPosition } from "./ready-position.ts";

/** A job as a draft sees it. Keeps the record and the index in step. */
export class StoredJob {
  readonly draft: Draft;
  readonly queue: QueueKeys;
  readonly id: string;
  readonly key: string;

  constructor(draft: Draft, queue: QueueKeys, id: string) {
    this.draft = draft;
    this.queue = queue;
    this.id = String(id);
    this.key = queue.of("job", this.id);
  }

  /** Finds a job of any queue. */
  static at(draft: Draft, { qualifiedName, id }: JobName): StoredJob {
    return new StoredJob(draft, queueNamed(draft, qualifiedName), id);
  }

  get jobKey(): string {
    return `${this.queue.qualifiedName}:${this.id}`;
  }

  get exists(): boolean {
    return this.draft.has(this.key);
  }

  /** The job's record. An empty one stands in for that of a missing job. */
  get record(): JobRecord {
    return this.draft.get<JobRecord>(this.key) ?? missingRecord;
  }

  get parent(): StoredJob | undefined {
    const { parent } = this.record;
    if (parent === undefined) return undefined;
    return new StoredJob(this.draft, queueNamed(this.draft, parent.queueKey), parent.id ?? "");
  }

  /** The token of the job's lock, unless that has expired. */
  get lockToken(): string | undefined {
    const { lock } = this.record;
    const leftMs = (lock?.until ?? 0) - this.draft.attempt.clock.wallMs();
    if (lock === undefined || leftMs <= 0) return undefined;
    return leftMs > (lock.graceMs ?? 0) || !this.isOrphan ? lock.token : undefined;
  }

  /** Whether the job is locked by a worker whose lease has ended. */
  get isOrphan(): boolean {
    const worker = this.record.lock?.worker;
    return worker !== undefined && !this.draft.has(this.queue.root + WORKERS + worker);
  }

  /** Whether `key` is the job's key in its index. */
  isAt(key: string): boolean {
    const { index, position } = this.record;
    return index !== undefined && this.queue.index[index] + position === key;
  }

  /** Throws BullMQ's error for `command` if the job is missing. */
  required(command: string): this {
    if (!this.exists) throw refusals.noJob(this.id, command);
    return this;
  }

  update(fields: Partial<JobRecord>): void {
    this.draft.put(this.key, { ...this.record, ...fields });
    checkAtCommit(this);
  }

  emit(event: string, fields?: Record<string, unknown>): void {
    emit(this.draft, this.queue, { event, jobId: this.id, ...fields });
  }

  /** Returns the prefix of the job's logs and children, allotting one if necessary. */
  ensureExtra(): string {
    const prefixOf = (extra: string) => this.queue.extra(extra);
    if (this.record.extra === undefined) this.update({ extra: this.draft.newSpace(prefixOf) });
    return prefixOf(this.record.extra ?? "");
  }

  /** Moves the job to `index`, which ends any lock unless `fields` has a new one. */
  moveTo(index: Index, position: string, fields?: Partial<JobRecord>): void {
    this.#leaveIndex();
    this.draft.insert(this.queue.index[index], position, this.id);
    this.update({ index, position, lock: undefined, ...fields });
  }

  /** Moves the job to an index that is sorted by time, and then by id as in Redis. */
  moveToTimed(index: Index, timestamp: number, fields?: Partial<JobRecord>): void {
    this.moveTo(index, sortKey(timestamp, "timestamp") + escaped(this.id), fields);
  }

  /** Puts the job behind the ready jobs of its priority, or before them. */
  makeReady({ priority = this.record.priority, isFirst = false } = {}): void {
    const place = { id: this.id, priority, isFirst, order: this.draft.newOrder() };
    this.moveTo("ready", readyPosition(place, dateMsOf(this.draft.attempt.clock)));
    this.draft.hasQueued = true;
    wake(this.draft, this.queue);
  }

  /** Delays the job until `delay` ms after `timestamp`, and announces that. A changed delay is planned. */
  delay(timestamp: number, given: number, { isBackoff = false } = {}): void {
    const delay = numberOf(given);
    sortKey(delay, "delay");
    const dueAt = timestamp + Math.max(0, delay);
    const position = sortKey(dueAt, "timestamp") + this.draft.newOrder() + delayMark(isBackoff);
    this.moveTo("delayed", position, { delay });
    this.emit("delayed", { delay: dueAt });
    wake(this.draft, this.queue);
  }

  /** Deletes the job's own keys. Its parent, children and deduplication key are not updated. */
  erase(): void {
    const { draft, queue } = this;
    const { extra } = this.record;
    this.#leaveIndex();
    draft.delete(this.key);
    draft.delete(queue.of("data", this.id));
    if (extra !== undefined) draft.deleteRange(queue.extra(extra), endOf(queue.extra(extra)));
  }

  #leaveIndex(): void {
    const { draft, queue } = this;
    const { index, position = "" } = this.record;
    if (index !== undefined) draft.remove(queue.index[index], position);
    if (index === "active" && metaOf(draft, queue).concurrency !== undefined) wake(draft, queue);
  }
}

const missingRecord: JobRecord = { name: "", opts: "{}", timestamp: 0, delay: 0, priority: 0 };

export function queueNamed(draft: Draft, qualifiedName: string): QueueKeys {
  return draft.attempt.cache.memo(`:${qualifiedName}`, () => new QueueKeys(qualifiedName));
}
