import type { MessagePort } from "node:worker_threads";
import type { LogFields, Logger } from "../../base/ports/logger.ts";
import { receivedError, sentError } from "../../member/server/control/sendable.ts";
import type { SentLine, WorkerMessage } from "./worker-messages.ts";

/** Maximum number of log lines queued for a busy parent. Further lines are dropped and counted. */
const unreadMax = 1_000;

/** A logger that forwards lines to the parent thread. */
export class LineSender implements Logger {
  readonly #port: MessagePort;
  readonly #unread: Int32Array;
  linesDropped = 0;

  constructor(port: MessagePort, unread: Int32Array) {
    this.#port = port;
    this.#unread = unread;
  }

  info(message: string, fields?: LogFields): void {
    this.#send("info", message, fields);
  }

  warn(message: string, fields?: LogFields): void {
    this.#send("warn", message, fields);
  }

  error(message: string, fields?: LogFields): void {
    this.#send("error", message, fields);
  }

  #send(level: SentLine["level"], message: string, given: LogFields = {}): void {
    if (Atomics.add(this.#unread, 0, 1) >= unreadMax) {
      Atomics.sub(this.#unread, 0, 1);
      this.linesDropped += 1;
      return;
    }
    const { error, ...fields } = given;
    const line = { level, message, fields, error: error === undefined ? error : sentError(error) };
    this.#port.postMessage({ kind: "line", line } satisfies WorkerMessage);
  }
}

/** Writes a log line received from the engine's thread. */
export function writeLine(logger: Logger, unread: Int32Array, line: SentLine): void {
  Atomics.sub(unread, 0, 1);
  const { level, message, fields, error } = line;
  logger[level](message, error === undefined ? fields : { ...fields, error: receivedError(error) });
}
