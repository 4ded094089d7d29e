import { loggedError } from "../base/logged-error.ts";
import { logWarning } from "../client/api/log-warning.ts";

/** Emits a process warning, for problems that the adapted library has no way to report. */
export function warn(what: string, error?: unknown): void {
  const message = error === undefined ? what : `${what}: ${loggedError(error).message}`;
  logWarning(message, { type: "EngineWarning" });
}
