import { loggedError, loggedLine } from "../../../base/logged-error.ts";
import type { LogFields, Logger } from "../../../base/ports/logger.ts";
import type { RecoveryProgress } from "../../../raft/ports/storage-engine.ts";
import { type Level, writeTo } from "./logger-dialects.ts";

/** Callbacks that an application can pass when it starts an engine. */
export interface ProgramHooks {
  readonly logger?: Logger | undefined;
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
}

/** Wraps the hooks so that their errors cannot fail startup or crash the node. */
export function guardedHooks({ logger, onProgress }: ProgramHooks): ProgramHooks {
  return {
    logger: logger && guardedLogger(logger),
    onProgress:
      onProgress &&
      ((progress) => {
        try {
          const result: unknown = onProgress(progress);
          if (result instanceof Promise) result.catch(() => undefined);
        } catch {
          // Progress is only informational, so keep starting.
        }
      }),
  };
}

/**
 * Wraps a user's logger so that its errors cannot fail the vote or write that is being logged. If
 * the logger throws or rejects, the line counts as dropped. Every feature logs through this wrapper,
 * which keeps the secrets of errors and control characters out of the log.
 */
export function guardedLogger(logger: Logger): Logger {
  let failed = 0;
  const drop = (): void => {
    failed += 1;
  };
  const write =
    (level: Level) =>
    (message: string, fields?: LogFields): void => {
      try {
        const written = writeTo(logger, level, loggedLine(message), fields && filtered(fields));
        if (written instanceof Promise) written.catch(drop);
      } catch {
        drop();
      }
    };
  return {
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    get linesDropped() {
      return (logger.linesDropped ?? 0) + failed;
    },
  };
}

function filtered(fields: LogFields): LogFields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => {
      const isThrown = name === "error" ? value !== undefined : value instanceof Error;
      return [name, isThrown ? loggedError(value) : value];
    }),
  );
}
