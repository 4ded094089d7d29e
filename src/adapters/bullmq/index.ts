/**
 * Runs BullMQ 6 on the engine instead of Redis. Start with {@link bullmqBackend}.
 * @module @d-engine/adapters/bullmq
 */

export type {
  InspectedDetails,
  InspectedJob,
  InspectedState,
  QueueInspector,
} from "@d-engine/jobs/internal";
export type { BullmqBackendOptions } from "./bullmq-backend.js";
export { bullmqBackend } from "./bullmq-backend.js";
export { inspectQueue } from "./inspect/inspect-queue.js";
