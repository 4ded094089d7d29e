import { isEngineError } from "d-engine";
import type { EngineClient } from "d-engine/client";
import { type QueueSettings, queue } from "d-engine/jobs";

export interface Payload {
  /** When `add` was called, on the machine's monotonic clock. */
  readonly addedMs: number;
  readonly text: string;
}

export interface WorkSettings {
  readonly slots: number;
  /** The TTL of the worker's lease. BullMQ on Valkey has none. */
  readonly ttlMs?: number;
}

export interface BenchWorker {
  close(): Promise<void>;
}

/** The operations that `queue()` and BullMQ have in common. */
export interface BenchQueue {
  add(data: Payload): Promise<unknown>;
  addMany(jobs: readonly { data: Payload; group?: string }[]): Promise<unknown>;
  work(handler: (data: Payload) => Promise<void>, settings: WorkSettings): BenchWorker;
  configure(config: QueueSettings): Promise<unknown>;
}

/** Only the loss of a killed worker's job is expected. */
function onError(error: unknown): void {
  if (!isEngineError(error, "LOCK_LOST")) console.error(error);
}

export function openOwnQueue(client: EngineClient, name: string): BenchQueue {
  const jobs = queue<Payload>(client, name);
  return {
    add: (data) => jobs.add(data),
    addMany: (many) => jobs.addMany(many),
    work: (handler, { slots, ...lease }) =>
      jobs.work((job) => handler(job.data), { concurrency: slots, ...lease, onError }),
    configure: (config) => jobs.configure(config),
  };
}
