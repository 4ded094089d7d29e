import { inspect } from "node:util";
import { loggedError, loggedLine } from "../../base/logged-error.ts";

/** Prints `error` with its stack and causes, and with nothing else that `loggedError` leaves out. @internal */
export function printedError(error: unknown): string {
  return inspect(loggedError(error), { depth: 8 });
}

/**
 * Logs for a program that has given no logger: as a process warning, filtered like a logger's lines.
 * @internal
 */
export function logWarning(
  message: string,
  { error, ...kind }: { readonly code?: string; readonly type?: string; readonly error?: unknown },
): void {
  const detail = error === undefined ? {} : { detail: printedError(error) };
  process.emitWarning(loggedLine(message), { ...kind, ...detail });
}
