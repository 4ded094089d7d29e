import type { LogFields, Logger } from "../../../base/ports/logger.ts";

export type Level = "info" | "warn" | "error";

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

/** `error` comes from `loggedError`, so it has no cycle. */
function plainError(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const { name, message, stack, cause, errors } = error as Error & { errors?: unknown[] };
  const fields = Object.entries({ ...error, name, message, stack, cause });
  const plain = Object.fromEntries(fields.map(([field, value]) => [field, plainError(value)]));
  return errors === undefined ? plain : { ...plain, errors: errors.map(plainError) };
}
