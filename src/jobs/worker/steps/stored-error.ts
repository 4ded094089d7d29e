import { isNativeError } from "node:util/types";
import { describeError, property, truncated } from "../../api/job-errors.ts";
import type { StoredError } from "../../store/journal-entry.ts";
import { type ErrorClasses, findClass, noteClass } from "./error-classes.ts";

/** The characters of an error's messages and fields, with those of its causes. */
const charsMax = 8_000;
const depthMax = 5;

interface Budget {
  chars: number;
}

/** Returns the part of a thrown value that a replay can show. Never throws. */
export function storeError(thrown: unknown): StoredError {
  try {
    return stored(thrown, { chars: charsMax }, 0);
  } catch {
    // A proxy or a getter has thrown.
    return describeError(thrown);
  }
}

/** Returns a new copy, which the handler may change. It has its class if that is known. */
export function replayError(error: StoredError, listed?: ErrorClasses): unknown {
  if (!("message" in error)) return copyOf(error).value;
  const { name, message, stack, fields, cause, classes = [] } = error;
  const replayed = new Error(message, cause && { cause: replayError(cause, listed) });
  Object.defineProperty(replayed, "name", { value: name, writable: true, configurable: true });
  replayed.stack = stack ?? `${name}: ${message}`;
  Object.setPrototypeOf(replayed, findClass(classes, listed)?.prototype ?? Error.prototype);
  return Object.defineProperties(replayed, Object.getOwnPropertyDescriptors(copyOf(fields ?? {})));
}

/** Like `replayError`. It calls `onMiss` if the handler tests for a class or a field that the copy may have lost. */
export function replayWatchedError(
  error: StoredError,
  listed: ErrorClasses,
  onMiss: () => void,
): unknown {
  const replayed = replayError(error, listed);
  if (!("isLossy" in error)) return replayed;
  const isCertain = findClass(error.classes ?? [], listed)?.isCertain === true;
  const own = Object.getPrototypeOf(replayed);
  const prototype = new Proxy(Object.create(own), {
    getPrototypeOf() {
      if (!isCertain) onMiss();
      return own;
    },
    get(target, key, receiver) {
      const isField = typeof key === "string" && key !== "then" && !(key in target);
      if (isField || (key === "constructor" && !isCertain)) onMiss();
      return Reflect.get(target, key, receiver);
    },
  });
  return Object.setPrototypeOf(replayed, prototype);
}

/** Like `replayError`. It calls `onMiss` if the handler tests for a class, and this process lacks the error's. */
export function replayCause(error: StoredError, listed: ErrorClasses, onMiss: () => void): unknown {
  const replayed = replayError(error, listed);
  const own = "classes" in error ? Object.getPrototypeOf(replayed) : undefined;
  if (own === undefined || own.constructor.name === (error as { classes: string[] }).classes[0])
    return replayed;
  const prototype = new Proxy(Object.create(own), {
    getPrototypeOf() {
      onMiss();
      return own;
    },
  });
  return Object.setPrototypeOf(replayed, prototype);
}

function copyOf<Value extends object>(value: Value): Value {
  return JSON.parse(JSON.stringify(value));
}

function stored(thrown: unknown, budget: Budget, depth: number): StoredError {
  if (typeof thrown === "string") return { value: truncated(thrown, budget.chars) };
  if (!(thrown instanceof Error) && !isNativeError(thrown)) {
    const isInstance = typeof thrown === "object" && thrown !== null && !Array.isArray(thrown);
    return { value: plainPart(isInstance ? { ...thrown } : thrown, budget, 0) };
  }
  const { name, stack } = describeError(thrown);
  const message = truncated(String(thrown.message), budget.chars >> 1);
  budget.chars -= message.length;
  const own = Object.keys(thrown).filter((key) => !/^(?:name|message|stack|cause)$/.test(key));
  // `code` may be a getter of the prototype, as in a `DOMException`.
  const values = Object.fromEntries(["code", ...own].map((key) => [key, property(thrown, key)]));
  const fields = plainPart(values, budget, 0) as object;
  const inner = depth < depthMax ? property(thrown, "cause") : undefined;
  const cause = inner === undefined ? undefined : stored(inner, budget, depth + 1);
  const hasInstances = Object.values(values).some((one) => Object(one) === one && !isPlain(one));
  const isLossy = thrown.constructor.name !== "Error" || hasInstances || undefined;
  const classes = noteClass(thrown);
  return {
    ...(isLossy && { isLossy }),
    ...(classes.length > 0 && { classes }),
    name,
    message,
    stack: depth === 0 ? stack : undefined,
    fields,
    cause,
  };
}

/** Leaves out functions, instances of classes, and whatever exceeds the budget. */
function plainPart(value: unknown, budget: Budget, depth: number, key = ""): unknown {
  const isScalar = value === null || ["string", "number", "boolean"].includes(typeof value);
  if (!isScalar && (depth > depthMax || !isPlain(value))) return undefined;
  const chars = key.length + 4 + (isScalar ? JSON.stringify(value).length : 0);
  if (chars > budget.chars) return undefined;
  budget.chars -= chars;
  if (isScalar) return value;
  if (Array.isArray(value)) {
    const items = value.slice(0, budget.chars).map((item) => plainPart(item, budget, depth + 1));
    return items.includes(undefined) ? undefined : items;
  }
  // Small fields, such as a status, must not lose their room to a large body.
  const sizeOf = (one: unknown) => (typeof one === "object" ? charsMax : Object(one).length) ?? 0;
  const fields = Object.entries(value as object);
  for (const field of [...fields].sort(([, a], [, b]) => sizeOf(a) - sizeOf(b)))
    field[1] = plainPart(field[1], budget, depth + 1, field[0]);
  return Object.fromEntries(fields);
}

/** Also recognizes the plain objects of another realm. */
function isPlain(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return Array.isArray(value) || !Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value);
}
