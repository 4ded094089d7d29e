/**
 * Runs BullMQ 6 on the engine instead of Redis. Start with {@link bullmqBackend}.
 * @module @d-engine/adapters/bullmq
 */

export type { BullmqBackendOptions } from "./bullmq-backend.js";
export { bullmqBackend } from "./bullmq-backend.js";
