import { type EngineErrorCode, isEngineError } from "@d-engine/core";
import { ConfigError } from "../config/config-error.js";
import type { CliIo } from "./cli-io.js";
import { EXIT, type ExitCode } from "./exit-codes.js";

export interface ReportOptions {
  readonly json: boolean;
  readonly effect: "reads" | "writes" | "serves";
}

/** With these a node ends at its next start, too; supervisors are told by the exit code. */
const finalCodes: ReadonlySet<EngineErrorCode> = new Set([
  "INVALID_REQUEST",
  "DATA_CORRUPTION",
  // A restart would silently create an empty store.
  "DATA_DIR_LOST",
  "VERSION_MISMATCH",
  "STORAGE_PERMISSION_DENIED",
  "NODE_REMOVED",
  "NODE_REPLACED",
] as const);

/**
 * Says in one line on stderr why a command failed, as JSON where it was asked for. An error that
 * is none of the engine's own is a bug, or the system's, and keeps its stack.
 */
export function reportError(error: unknown, io: CliIo, { json, effect }: ReportOptions): ExitCode {
  if (!isEngineError(error)) {
    io.err(`d-engine: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
    return EXIT.failed;
  }
  const { code, message } = error;
  const failed = effect === "serves" && finalCodes.has(code) ? EXIT.final : EXIT.failed;
  if (error instanceof ConfigError) return reportConfig(error, io, json) ?? failed;
  const outcome = effect === "writes" ? error.outcome : "rejected";
  const unknown = outcome === "unknown";
  if (json) io.err(JSON.stringify({ error: { code, message, outcome } }));
  else if (unknown) io.err(`d-engine: unknown outcome, read before you repeat it: ${message}`);
  else io.err(`d-engine: ${message}`);
  return unknown ? EXIT.unknown : failed;
}

/** Settings that stand on the command line alone are wrong arguments; others may stand in a file. */
function reportConfig(
  { code, message, problems }: ConfigError,
  io: CliIo,
  json: boolean,
): ExitCode | undefined {
  if (json) io.err(JSON.stringify({ error: { code, message, outcome: "rejected", problems } }));
  else io.err(`d-engine: ${message}`);
  return problems.every(({ origin }) => origin === "commandLine") ? EXIT.usage : undefined;
}
