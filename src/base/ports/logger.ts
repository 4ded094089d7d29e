/** Structured fields attached to a log line. */
export type LogFields = Readonly<Record<string, unknown>>;

/**
 * Receives a node's log messages. `console`, pino and winston fit as they are. Methods must not throw
 * or block, because they are called during role changes and failure handling.
 */
export interface Logger {
  /** Logs an ordinary event, such as a new leader. */
  info(message: string, fields?: LogFields): void;
  /** Logs a problem that the node can outlast. */
  warn(message: string, fields?: LogFields): void;
  /** Logs a failure that needs an operator. */
  error(message: string, fields?: LogFields): void;
  /**
   * Number of lines dropped because the output was not being read, if the logger can drop lines.
   */
  readonly linesDropped?: number;
  /** Unused. Without a symbol key, TypeScript takes `linesDropped` for a level in `logger: pino()`. */
  readonly [Symbol.toStringTag]?: unknown;
}

/** A logger that discards everything. The default for an embedded engine. */
export const silentLogger: Logger = Object.freeze({
  info: ignore,
  warn: ignore,
  error: ignore,
});

function ignore(): void {
  // Intentionally empty.
}
