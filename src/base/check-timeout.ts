import { EngineError } from "./errors.ts";

/**
 * Validates a timeout in milliseconds. Any number above 0 is valid, and `Infinity` means no
 * timeout.
 *
 * @throws EngineError `INVALID_REQUEST` for any other value
 */
export function checkTimeout(timeoutMs: number): number {
  if (typeof timeoutMs === "number" && timeoutMs > 0) return timeoutMs;
  const message = `timeoutMs must be greater than 0 (Infinity for no timeout), got ${String(timeoutMs)}`;
  throw new EngineError("INVALID_REQUEST", message);
}
