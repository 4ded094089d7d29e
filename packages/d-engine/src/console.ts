/**
 * The web console as a request handler for your own server. Start with {@link consoleHandler}.
 * @module d-engine/console
 */

export type {
  ConsoleHandler,
  ConsoleHandlerOptions,
  ConsoleRequest,
  ConsoleResponse,
} from "./console-handler.js";
export { consoleHandler } from "./console-handler.js";
