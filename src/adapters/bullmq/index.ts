/**
 * Runs BullMQ 6 on the engine instead of Redis. Start with {@link bullmqBackend}.
 * @module d-engine/adapters/bullmq
 */

export type {
  InspectedDetails,
  InspectedJob,
  InspectedState,
  QueueInspector,
} from "../../jobs/inspect/queue-inspector.ts";
export type { BullmqBackendOptions } from "./bullmq-backend.ts";
export { bullmqBackend } from "./bullmq-backend.ts";
export { inspectQueue } from "./inspect/inspect-queue.ts";
