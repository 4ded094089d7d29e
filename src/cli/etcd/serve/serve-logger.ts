import { openSync, writeSync } from "node:fs";
import type { Logger } from "../../../base/ports/logger.ts";
import type { LogLevel } from "../../../host/config/log-levels.ts";
import type { CliIo } from "../../cli-io.ts";
import { cliLogger } from "../../cli-logger.ts";
import type { LogStream } from "../../log-sink.ts";
import type { EtcdFlags } from "./etcd-flags.ts";

const LEVELS: ReadonlyMap<string, LogLevel> = new Map([
  ["debug", "info"],
  ["info", "info"],
  ["warn", "warn"],
  ["error", "error"],
  ["dpanic", "error"],
  ["panic", "error"],
  ["fatal", "error"],
]);

/** Under systemd, the journal receives stderr. */
const toStderr = /^(?:default|stderr|systemd\/journal)$/;

/**
 * Creates a logger that writes JSON lines to each of `--log-outputs`.
 *
 * @throws ConfigError
 */
export function serveLogger(flags: EtcdFlags, io: CliIo): Logger {
  const given = flags.get("log-level") ?? "info";
  const level = LEVELS.get(given.toLowerCase());
  if (level === undefined) {
    throw flags.error("log-level", `is ${given}`, "use debug, info, warn, error, panic or fatal");
  }
  const outputs = (flags.get("log-outputs") ?? ["stderr"]).map((one) =>
    toStderr.test(one) ? "stderr" : one,
  );
  const loggers = [...new Set(outputs)].map((output) => {
    if (output === "stderr") return cliLogger(level, io);
    return cliLogger(level, {
      ...io,
      log: output === "stdout" ? process.stdout : file(flags, output),
    });
  });
  const toAll = (name: "info" | "warn" | "error"): Logger["info"] => {
    return (message, fields) => {
      for (const logger of loggers) logger[name](message, fields);
    };
  };
  return {
    ...{ info: toAll("info"), warn: toAll("warn"), error: toAll("error") },
    get linesDropped() {
      return loggers.reduce((sum, { linesDropped = 0 }) => sum + linesDropped, 0);
    },
  };
}

/** Appends synchronously, like stderr to a file. If that fails, the line goes to stderr. */
function file(flags: EtcdFlags, path: string): LogStream {
  let descriptor: number;
  try {
    descriptor = openSync(path, "a");
  } catch (error) {
    const problem = `cannot be opened (${(error as Error).message})`;
    throw flags.error("log-outputs", problem, "use stderr, stdout or a writable file");
  }
  const write = (line: string): boolean => {
    try {
      return writeSync(descriptor, line) > 0;
    } catch {
      return process.stderr.write(line);
    }
  };
  return { write, writableLength: 0, once: () => process.stderr };
}
