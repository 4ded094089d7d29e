import { pino, stdSerializers } from "pino";
import type { Logger } from "../base/ports/logger.ts";
import type { LogLevel } from "../host/config/log-levels.ts";
import type { CliIo } from "./cli-io.ts";
import { type LogGap, LogSink } from "./log-sink.ts";
import { terminalSafe } from "./printable.ts";

type LineWriter = Pick<LogSink, "write">;

/**
 * Creates the logger for `d-engine start`. Without a level, it prints only warnings and errors, as
 * plain text. With a level, it prints JSON lines for log collectors. Both go to stderr and never block.
 */
export function cliLogger(level: LogLevel | undefined, io: CliIo): Logger {
  const sink = new LogSink(io.log, {
    // Report dropped lines at a level that is not filtered out.
    onGapEnd: (gap) => (level === "error" ? lines.error : lines.warn)(gapMessage(gap)),
  });
  const escaping: LineWriter = { write: (line) => sink.write(terminalSafe(line)) };
  const lines = level === undefined ? notes(escaping) : records(level, escaping);
  return {
    ...lines,
    get linesDropped() {
      return sink.dropped;
    },
  };
}

const fatalLine = /^(stopping the node: |failed to close )/;

function notes(sink: LineWriter): Logger {
  return {
    info: () => undefined,
    warn: (message) => sink.write(`d-engine: note: ${message}\n`),
    error: (message) => {
      // The command reports a fatal error itself; do not print it twice.
      if (!fatalLine.test(message)) sink.write(`d-engine: error: ${message}\n`);
    },
  };
}

function records(level: LogLevel, sink: LineWriter): Logger {
  // Without this serializer, pino logs an error as an empty object.
  const serializers = { error: stdSerializers.err };
  const log = pino({ level, name: "d-engine", serializers }, sink);
  return {
    info: (message, fields) => log.info(fields ?? {}, message),
    warn: (message, fields) => log.warn(fields ?? {}, message),
    error: (message, fields) => log.error(fields ?? {}, message),
  };
}

function gapMessage({ lines, durationMs }: LogGap): string {
  const seconds = (durationMs / 1_000).toFixed(1);
  return `dropped ${lines} log lines because the log was not read for ${seconds} s`;
}
