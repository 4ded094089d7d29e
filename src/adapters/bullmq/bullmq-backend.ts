import type { BackendFactory, IQueueBackend, WorkerOptions } from "bullmq";
import { checkOf, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { Backend } from "./backend.ts";
import { BackendQueries } from "./backend-queries.ts";
import { type ListIds, noteQueue } from "./known-queues.ts";
import { DEFAULT_PREFIX } from "./queue-keys.ts";
import { batcherOf } from "./store/batcher.ts";

/** Options for `bullmqBackend`. */
export interface BullmqBackendOptions {
  /**
   * The time to live of a worker's lease, in milliseconds. If a worker is cut off or blocks its event
   * loop for this long, its jobs count as stalled and run again, whatever its `lockDuration` is.
   * @defaultValue 10000 on one machine, where a blocked worker keeps its lease; with `connect` or in a
   *   cluster, twice the worker's `lockDuration`
   */
  readonly ttlMs?: number;
}

const isTtl = checkOf("a positive integer", (value) => {
  return Number.isSafeInteger(value) && Number(value) >= 1;
});
const checkBackend = declareCall("bullmqBackend", {
  client: isClient,
  options: isOptions<BullmqBackendOptions>({ ttlMs: isTtl }),
});

/**
 * Returns a backend factory for BullMQ 6 that keeps queues in the engine instead of Redis. BullMQ's
 * `connection` option is ignored. With a promise of a client, queues can be created at once, and their
 * calls wait for it. Closing the engine first lets running jobs finish, as `Queue.work` describes.
 *
 * @example
 * import { setDefaultBackendFactory, Worker } from "bullmq";
 *
 * setDefaultBackendFactory(bullmqBackend(engine.client()));
 * new Worker("mails", (job) => send(job.data), { connection: {} });
 */
export function bullmqBackend(
  client: EngineClient | PromiseLike<EngineClient>,
  options: BullmqBackendOptions = {},
): BackendFactory<IQueueBackend> {
  checkBackend({ client, options });
  const store = batcherOf(client);
  const ttlMs = options?.ttlMs ?? undefined;
  const listIds: ListIds = async (qualifiedName, type) =>
    (await new BackendQueries(store, qualifiedName).getRanges([type], 0, -1, true)).flat();
  return (
    name,
    given: Partial<WorkerOptions>,
    { withBlockingConnection: isWorker = false } = {},
  ) => {
    const qualifiedName = `${given.prefix ?? DEFAULT_PREFIX}:${name}`;
    noteQueue(qualifiedName, listIds);
    return new Backend({ store, qualifiedName, options: given, isWorker, ttlMs });
  };
}
