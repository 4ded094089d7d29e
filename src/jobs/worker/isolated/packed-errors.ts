/*
 * Carries what was thrown to another thread or process. Cloning alone would drop an error's class,
 * its fields, such as `code`, and the marks that decide whether its job is retried.
 */
import { inspect } from "node:util";
import { isNativeError } from "node:util/types";
import { deserialize, serialize } from "node:v8";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import {
  isPermanent,
  isRetryLater,
  JobCanceledError,
  JobFailedError,
  PermanentFailure,
  RetryLater,
  StepFailedError,
} from "../../api/job-errors.ts";

export type PackedError =
  | { readonly kind: "value"; readonly bytes: Uint8Array }
  | { readonly kind: "list"; readonly items: readonly PackedError[] }
  | { readonly kind: "error"; readonly className: string; readonly fields: readonly Field[] };

interface Field {
  /** A property's name, or the key of a registered symbol. */
  readonly key: string;
  readonly isSymbol: boolean;
  readonly enumerable: boolean;
  readonly value: PackedError;
}

const builtIn = { AggregateError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };
const knownByName = { JobCanceledError, JobFailedError, StepFailedError };
/** Further errors and lists inside an error become text. This also ends a cycle of causes. */
const partsMax = 100;
/** These may be getters of a prototype, as in a `DOMException`. */
const inheritedKeys = ["name", "message", "stack", "code"];

/** Never throws. */
export function packError(thrown: unknown): PackedError {
  return pack(thrown, { partsLeft: partsMax });
}

export function unpackError(packed: PackedError): unknown {
  if (packed.kind === "value") return deserialize(packed.bytes);
  if (packed.kind === "list") return packed.items.map(unpackError);
  const classes = { ...builtIn, ...knownByName, EngineError, PermanentFailure, RetryLater };
  const { prototype } = classes[packed.className as keyof typeof classes] ?? Error;
  const error: Error = Object.setPrototypeOf(new Error(), prototype);
  for (const { key, isSymbol, enumerable, value } of packed.fields) {
    const field = { value: unpackError(value), enumerable, writable: true, configurable: true };
    Object.defineProperty(error, isSymbol ? Symbol.for(key) : key, field);
  }
  return error;
}

function pack(value: unknown, budget: { partsLeft: number }): PackedError {
  try {
    if (!isError(value) && !(Array.isArray(value) && value.some(isError))) return plain(value);
    if (--budget.partsLeft < 0) return plain(String(value));
    if (Array.isArray(value))
      return { kind: "list", items: value.map((item) => pack(item, budget)) };
    return { kind: "error", className: classNameOf(value), fields: fieldsOf(value, budget) };
  } catch {
    return plain("a value that cannot be converted to text");
  }
}

function fieldsOf(error: Error, budget: { partsLeft: number }): Field[] {
  const keys = new Set([...inheritedKeys.filter((key) => key in error), ...Reflect.ownKeys(error)]);
  return [...keys].flatMap((own) => {
    const isSymbol = typeof own === "symbol";
    const key = isSymbol ? Symbol.keyFor(own) : own;
    if (key === undefined) return [];
    try {
      const enumerable = Object.prototype.propertyIsEnumerable.call(error, own);
      return { key, isSymbol, enumerable, value: pack(Reflect.get(error, own), budget) };
    } catch {
      // A getter has thrown. Keep the rest of the error.
      return [];
    }
  });
}

/** Returns the nearest class that both ends know. The error may come from another copy of it. */
function classNameOf(error: Error): string {
  if (isPermanent(Object.getPrototypeOf(error))) return "PermanentFailure";
  if (isRetryLater(Object.getPrototypeOf(error))) return "RetryLater";
  if (Object.hasOwn(knownByName, error.name)) return error.name;
  if (isEngineError(error)) return "EngineError";
  return Object.entries(builtIn).find(([, type]) => error instanceof type)?.[0] ?? "Error";
}

function plain(value: unknown): PackedError {
  try {
    return { kind: "value", bytes: serialize(value) };
  } catch {
    return { kind: "value", bytes: serialize(inspect(value, { depth: 1 })) };
  }
}

function isError(value: unknown): value is Error {
  return value instanceof Error || isNativeError(value);
}
