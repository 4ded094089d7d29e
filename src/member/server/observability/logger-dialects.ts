import type { LogFields, Logger } from "../../../base/ports/logger.ts";

export type Level = "info" | "warn" | "error";

/** An error's causes are followed this far, which also ends a cycle. */
const causesMax = 4;

/** Calls a logger in the way that makes it keep the fields. Returns the logger's result. */
export function writeTo(
  logger: Logger,
  level: Level,
  message: string,
  fields?: LogFields,
): unknown {
  // `console` would print a second argument that is `undefined`.
  if (fields === undefined) return logger[level](message);
  const { error, ...others } = fields;
  const call = (...given: unknown[]): unknown => Reflect.apply(logger[level], logger, given);
  // pino ignores fields after the message, and serializes an error only under the name `err`.
  if (Symbol.for("pino.serializers") in logger)
    return call(error === undefined ? others : { ...others, err: error }, message);
  // winston drops separate fields if the message contains `%s`, and writes an error as `{}`.
  if ("transports" in logger && "_writableState" in logger)
    return call({ ...others, ...(error !== undefined && { error: plainError(error) }), message });
  return call(message, fields);
}

function plainError(error: unknown, depth = 0): unknown {
  if (!(error instanceof Error)) return error;
  const { name, message, stack, code } = error as NodeJS.ErrnoException;
  const cause = depth < causesMax ? plainError(error.cause, depth + 1) : undefined;
  return { name, message, stack, code, cause };
}
