import { isEngineError } from "../base/errors.ts";
import { ConfigError } from "../host/config/config-error.ts";
import { FINAL_CODES } from "../host/final-errors.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";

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
