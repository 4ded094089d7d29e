/** Emits a process warning, for problems that the adapted library has no way to report. */
export function warn(what: string, error?: unknown): void {
  const reason = error instanceof Error ? error.message : String(error);
  process.emitWarning(error === undefined ? what : `${what}: ${reason}`, "EngineWarning");
}
