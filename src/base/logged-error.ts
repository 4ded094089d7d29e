/*
 * What a log may show of an error. Its other properties often hold a secret or a user's data, as the request
 * in the error of an HTTP client does. Its text may come from outside, and must not reach a terminal as
 * control characters.
 */

/** A copy has at most this many errors, counting causes and aggregated errors. This also ends a cycle. */
const errorsMax = 16;
const textCharsMax = 16_384;
/** These say which kind of failure it was, and are kept if they are strings or numbers. */
const keptFields = ["code", "outcome", "status", "statusCode"];

/** Returns `message` as one line without control characters. */
export function loggedLine(message: string): string {
  return message.replace(/\r?\n|\t/g, " ").replace(/\p{Cc}/gu, "\ufffd");
}

/**
 * Copies the name, message, stack, code and status of anything that was thrown, and those of its causes and
 * aggregated errors. Never throws.
 */
export function loggedError(thrown: unknown): Error {
  let left = errorsMax;
  const copy = (one: unknown): Error => {
    left -= 1;
    const error = copyOwn(one);
    // The last two are the parts of a `SuppressedError`.
    for (const field of ["cause", "error", "suppressed"]) {
      const inner = read(one, field);
      if (inner === undefined || left === 0) continue;
      if (field === "cause") hide(error, field, copy(inner));
      else if (inner instanceof Error) Reflect.set(error, field, copy(inner));
    }
    const errors = read(one, "errors");
    if (!Array.isArray(errors)) return error;
    const copies: Error[] = [];
    for (let at = 0; at < errors.length && left > 0; at++) copies.push(copy(read(errors, at)));
    return hide(error, "errors", copies);
  };
  return copy(thrown);
}

function copyOwn(thrown: unknown): Error {
  const name = textOf(read(thrown, "name")) ?? "Error";
  const message =
    textOf(Object(thrown) === thrown ? read(thrown, "message") : String(thrown)) ??
    "an object without a message was thrown";
  const error = hide(new Error(message), "name", name);
  error.stack = textOf(read(thrown, "stack")) ?? `${name}: ${message}`;
  for (const field of keptFields) {
    const value = read(thrown, field);
    const kept = typeof value === "number" ? value : textOf(value);
    if (kept !== undefined) Reflect.set(error, field, kept);
  }
  const status = read(read(thrown, "response"), "status");
  return typeof status === "number" ? Object.assign(error, { status }) : error;
}

function textOf(value: unknown): string | undefined {
  if (typeof value !== "string") return undefined;
  return value.slice(0, textCharsMax).replace(/[^\P{Cc}\n\t]/gu, "\ufffd");
}

/** Defines a property as the language does for errors, which is where loggers look for it. */
function hide(error: Error, field: string, value: unknown): Error {
  return Object.defineProperty(error, field, { value, writable: true, configurable: true });
}

function read(value: unknown, field: PropertyKey): unknown {
  try {
    return Object(value)[field];
  } catch {
    // A getter that throws must not cost the rest of the error.
    return undefined;
  }
}
