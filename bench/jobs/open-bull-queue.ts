import { type BackendFactory, createRedisBackend, type Job, Queue, Worker } from "bullmq";
import { bullmqBackend } from "d-engine/adapters/bullmq";
import type { EngineClient } from "d-engine/client";
import { Redis } from "ioredis";
import {
  type BenchQueue,
  delayMsOf,
  type JobLoad,
  type Payload,
  RECORD_PREFIX,
  SCHEDULE_CRON,
} from "./bench-queue.ts";

const name = "bench";
/** BullMQ keeps as many completed jobs as `queue()` does by default. */
const removeOnComplete = { count: 1_000 };

/** Opens a BullMQ queue on d-engine or on Valkey. */
export function openBullQueue(store: EngineClient | Redis, load: JobLoad): BenchQueue {
  const isValkey = store instanceof Redis;
  const connection = isValkey ? { host: "127.0.0.1", port: store.options.port! } : {};
  const backend = (lease = {}): BackendFactory =>
    isValkey ? createRedisBackend : bullmqBackend(store, lease);
  const jobs = new Queue(name, { connection }, backend());
  // BullMQ cannot add a write to a job's completion, so the handler makes it.
  const write = ({ number, text }: Payload) =>
    isValkey ? store.hset(RECORD_PREFIX, number, text) : store.put(RECORD_PREFIX + number, text);
  return {
    add: (data) => jobs.add("job", data, { delay: delayMsOf(data) }),
    addMany: (many) => jobs.addBulk(many.map(({ data }) => ({ name: "job", data }))),
    work: (handler, { slots, ...lease }) => {
      const handle = (job: Job<Payload>) =>
        load === "records"
          ? handler(job.data).then(async () => void (await write(job.data)))
          : handler(payloadOf(job));
      const options = { connection, concurrency: slots, removeOnComplete };
      return new Worker(name, handle, options, backend(lease));
    },
    countUnfinished: () => jobs.getJobCountByTypes("waiting", "delayed", "active", "failed"),
    async takeRecords() {
      if (!isValkey) return await store.deleteRange({ prefix: RECORD_PREFIX });
      const count = await store.hlen(RECORD_PREFIX);
      await store.del(RECORD_PREFIX);
      return count;
    },
    async schedule(payloads) {
      const repeat = { pattern: SCHEDULE_CRON };
      await Promise.all(
        payloads.map((data) => jobs.upsertJobScheduler(`s${data.number}`, repeat, { data })),
      );
      const remove = ({ number }: Payload) => jobs.removeJobScheduler(`s${number}`);
      return { close: async () => void (await Promise.all(payloads.map(remove))) };
    },
  };
}

/** The id of a scheduler's job ends with its due time. */
function payloadOf({ data, id, repeatJobKey }: Job<Payload>): Payload {
  return repeatJobKey ? { ...data, dueMs: Number(id!.split(":").at(-1)) } : data;
}
