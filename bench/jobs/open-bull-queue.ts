import { type BackendFactory, createRedisBackend, Queue, Worker } from "bullmq";
import { bullmqBackend } from "d-engine/adapters/bullmq";
import type { EngineClient } from "d-engine/client";
import type { BenchQueue } from "./open-queue.js";

/** How many completed jobs every subject keeps. This is the default of `queue()`. */
const completedKept = 1_000;

/** Opens a BullMQ queue on d-engine if `store` is a client, or on the Valkey at that port. */
export function openBullQueue(store: EngineClient | number, name: string): BenchQueue {
  const isValkey = typeof store === "number";
  const connection = isValkey ? { host: "127.0.0.1", port: store } : {};
  const backend = (lease = {}): BackendFactory =>
    isValkey ? createRedisBackend : bullmqBackend(store, lease);
  const jobs = new Queue(name, { connection }, backend());
  const removeOnComplete = { count: completedKept };
  return {
    add: (data) => jobs.add("job", data),
    addMany: (many) => jobs.addBulk(many.map(({ data }) => ({ name: "job", data }))),
    work: (handler, { slots, ...lease }) => {
      const options = { connection, concurrency: slots, removeOnComplete };
      return new Worker(name, (job) => handler(job.data), options, backend(lease));
    },
    configure: () => Promise.reject(new Error("only queue() is measured under limits")),
  };
}
