/** What the benchmark needs from each product's queue. */

/**
 * The jobs of a queue. With `groups`, a group's jobs run one at a time and in order. With `records`,
 * each job writes its text to the queue's store, atomically with its completion if the product can.
 */
export type JobLoad = "plain" | "groups" | "records";

export interface Payload {
  /** Identifies the job, or its schedule. */
  readonly number: number;
  /** When `add` was called, on the machine's monotonic clock. */
  readonly addedMs: number;
  /** When a delayed or scheduled job is due, as a Unix time. */
  readonly dueMs?: number;
  readonly text: string;
}

export interface WorkSettings {
  readonly slots: number;
  /** The TTL of the worker's lease. Only d-engine has one. */
  readonly ttlMs?: number;
}

export type Handler = (data: Payload) => Promise<void>;

export interface Closable {
  close(): Promise<void>;
}

export interface BenchQueue {
  /** Adds a job, with a delay if it has `dueMs`. */
  add(data: Payload): Promise<unknown>;
  addMany(jobs: readonly { data: Payload; group?: string }[]): Promise<unknown>;
  /** Closing the worker waits until the ends of its jobs are stored. */
  work(handler: Handler, settings: WorkSettings): Closable | Promise<Closable>;
  /** Counts the jobs that wait, run or have failed. */
  countUnfinished(): Promise<number>;
  /** Deletes the records that jobs have written, and returns their number. */
  takeRecords(): Promise<number>;
  /** Runs after a backlog has been added, and before it is measured. */
  afterFill?(): Promise<unknown>;
  /** Creates a schedule for each payload. The handler gets the payload with `dueMs`. */
  schedule?(payloads: readonly Payload[]): Promise<Closable>;
}

export const SCHEDULE_PERIOD_MS = 2_000;
export const SCHEDULE_CRON = `*/${SCHEDULE_PERIOD_MS / 1000} * * * * *`;
export const RECORD_PREFIX = "records/";

/** Returns the time until the job is due, or 0. */
export function delayMsOf({ dueMs }: Payload): number {
  return dueMs === undefined ? 0 : Math.max(0, dueMs - Date.now());
}
