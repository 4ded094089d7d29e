import { isEngineError } from "@d-engine/core";
import { ConfigError } from "../config/config-error.js";
import { FINAL_CODES } from "../final-errors.js";
import type { CliIo } from "./cli-io.js";
import { EXIT, type ExitCode } from "./exit-codes.js";

export interface ReportOptions {
  readonly json: boolean;
  readonly effect: "reads" | "writes" | "serves";
}

/**
 * Prints a command's error as one line on stderr, in JSON if requested. Anything other than an
 * `EngineError` is a bug or a system error and is printed with its stack.
 */
export function reportError(error: unknown, io: CliIo, { json, effect }: ReportOptions): ExitCode {
  if (!isEngineError(error)) {
    io.err(`d-engine: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
    return EXIT.failed;
  }
  const { code, message } = error;
  const failed = effect === "serves" && FINAL_CODES.has(code) ? EXIT.final : EXIT.failed;
  if (error instanceof ConfigError) return reportConfig(error, io, json) ?? failed;
  const outcome = effect === "writes" ? error.outcome : "rejected";
  const unknown = outcome === "unknown";
  if (json) io.err(JSON.stringify({ error: { code, message, outcome } }));
  else if (unknown)
    io.err(
      `d-engine: outcome unknown; check whether the write took effect before retrying: ${message}`,
    );
  else io.err(`d-engine: ${message}`);
  return unknown ? EXIT.unknown : failed;
}

/** Reports a `ConfigError`. It counts as a usage error only if every problem comes from a flag. */
function reportConfig(
  { code, message, problems }: ConfigError,
  io: CliIo,
  json: boolean,
): ExitCode | undefined {
  if (json) io.err(JSON.stringify({ error: { code, message, outcome: "rejected", problems } }));
  else io.err(`d-engine: ${message}`);
  return problems.every(({ origin }) => origin === "commandLine") ? EXIT.usage : undefined;
}
