import type { EngineClient } from "@d-engine/client";
import { checkOf, declareCall, isOptions } from "@d-engine/client/internal";
import { isClient } from "@d-engine/coordination/internal";
import type { BackendFactory, IQueueBackend, WorkerOptions } from "bullmq";
import { Backend } from "./backend.js";
import { DEFAULT_PREFIX } from "./queue-keys.js";
import { batcherOf } from "./store/batcher.js";

/** Options for `bullmqBackend`. */
export interface BullmqBackendOptions {
  /**
   * The time to live of a worker's lease, in milliseconds. If a worker is cut off or blocks its event
   * loop for this long, its jobs count as stalled and run again.
   * @defaultValue 10000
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
 * `connection` option is ignored. Close workers and queues before the engine.
 *
 * @example
 * setDefaultBackendFactory(bullmqBackend(engine.client()));
 * new Worker("mails", send, { connection: {} });
 */
export function bullmqBackend(
  client: EngineClient,
  options: BullmqBackendOptions = {},
): BackendFactory<IQueueBackend> {
  checkBackend({ client, options });
  const store = batcherOf(client);
  const ttlMs = options?.ttlMs ?? 10_000;
  return (
    name,
    given: Partial<WorkerOptions>,
    { withBlockingConnection: isWorker = false } = {},
  ) => {
    const qualifiedName = `${given.prefix ?? DEFAULT_PREFIX}:${name}`;
    return new Backend({ store, qualifiedName, options: given, isWorker, ttlMs });
  };
}
