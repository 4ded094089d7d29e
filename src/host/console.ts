/**
 * The web console as a request handler for your own server, and its overview as data. Start with
 * {@link consoleHandler}, {@link consoleFetchHandler} or {@link checkHealth}. For Prometheus, see
 * {@link jobMetrics}.
 * @module d-engine/console
 */

export type {
  AnyQueueStatus,
  Health,
  Problem,
  QueueKind,
  QueueRef,
} from "@d-engine/console/internal";
export { checkHealth } from "./check-health.js";
export type {
  ConsoleHandler,
  ConsoleHandlerOptions,
  ConsoleRequest,
  ConsoleResponse,
} from "./console-handler.js";
export { consoleFetchHandler, consoleHandler } from "./console-handler.js";
export { jobMetrics } from "./job-metrics.js";
