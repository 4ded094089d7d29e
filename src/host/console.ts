/**
 * The web console as a request handler for your own server, and its overview as data. Start with
 * {@link consoleHandler}, {@link consoleFetchHandler} or {@link checkHealth}. For Prometheus, see
 * {@link jobMetrics}.
 * @module d-engine/console
 */

export type { Health, Problem } from "../console/health/health-types.ts";
export type { AnyQueueStatus, QueueKind, QueueRef } from "../console/queue-types.ts";
export { checkHealth } from "./check-health.ts";
export type {
  ConsoleHandler,
  ConsoleHandlerOptions,
  ConsoleRequest,
  ConsoleResponse,
} from "./console-handler.ts";
export { consoleFetchHandler, consoleHandler } from "./console-handler.ts";
export { jobMetrics } from "./job-metrics.ts";
