import { defaultMaxListeners, getMaxListeners, setMaxListeners } from "node:events";
import { EngineError } from "../../../base/errors.ts";
import { unknownOption } from "../../../base/unknown-option.ts";
import { shownArgument } from "./shown-argument.ts";

/** Throws `INVALID_REQUEST` if `value` is not valid for the argument `name` of `call`. @internal */
export type ArgumentCheck = (value: unknown, call: string, name: string) => void;

/** Requires a check for every field of `Options`, so new fields cannot be forgotten. @internal */
export type FieldChecks<Options> = { readonly [Field in keyof Required<Options>]: ArgumentCheck };

/** Throws `INVALID_REQUEST`, stating what was expected and what was passed. */
export function refuseArgument(call: string, name: string, demand: string, got: string): never {
  throw new EngineError("INVALID_REQUEST", `${call}: ${name} must be ${demand}, got ${got}`);
}

/** Builds an argument check from a predicate. @internal */
export function checkOf(demand: string, fits: (value: unknown) => boolean): ArgumentCheck {
  return (value, call, name) => {
    if (!fits(value)) refuseArgument(call, name, demand, shownArgument(value));
  };
}

/** Accepts any number, including `Infinity`. Ranges are checked elsewhere. @internal */
export const isNumber = checkOf("a number", (value) => typeof value === "number");
/** Accepts a non-negative integer. @internal */
export const isInteger = checkOf("an integer, 0 or more", (value) => {
  return Number.isSafeInteger(value) && Number(value) >= 0;
});
/** Accepts a boolean. @internal */
export const isBoolean = checkOf("true or false", (value) => typeof value === "boolean");
/** Accepts a string. @internal */
export const isText = checkOf("a string", (value) => typeof value === "string");
/** Accepts a function. @internal */
export const isFunction = checkOf("a function", (value) => typeof value === "function");
/** Accepts any non-null object. @internal */
export const isObject = checkOf("an object", (value) => {
  return typeof value === "object" && value !== null;
});
/** Accepts a string or a `Uint8Array`. @internal */
export const isBytes = checkOf("a string or a Uint8Array", (value) => {
  return typeof value === "string" || value instanceof Uint8Array;
});
/** Accepts an array. @internal */
export const isArray = checkOf("an array", Array.isArray);
const hasAborted = checkOf("an AbortSignal", (value) => {
  return typeof value === "object" && value !== null && "aborted" in value;
});
/**
 * Accepts an `AbortSignal`, even from another library or realm. Also lifts the default listener
 * limit, because Node.js would warn of a leak once more than ten calls share the signal.
 * @internal
 */
export const isSignal: ArgumentCheck = (value, call, name) => {
  hasAborted(value, call, name);
  if (value instanceof EventTarget && getMaxListeners(value) === defaultMaxListeners) {
    setMaxListeners(Number.POSITIVE_INFINITY, value);
  }
};

/** Accepts anything. Use it for arguments that are validated elsewhere. @internal */
export const isAnything: ArgumentCheck = () => undefined;

/** Accepts a string, and never includes the value in an error message. @internal */
export const isSecret: ArgumentCheck = (value, call, name) => {
  if (typeof value !== "string") refuseArgument(call, name, "a string", `a ${typeof value}`);
};

/** Accepts one of the given strings. @internal */
export function isOneOf(...choices: readonly string[]): ArgumentCheck {
  const shown = choices.map((choice) => JSON.stringify(choice)).join(", ");
  return checkOf(`one of ${shown}`, (value) => choices.includes(value as string));
}

/** Wraps `check` to also accept `undefined` and `null`. @internal */
export function optional(check: ArgumentCheck): ArgumentCheck {
  return (value, call, name) => {
    if (value !== undefined && value !== null) check(value, call, name);
  };
}

/**
 * Accepts an optional options object whose fields are all optional. An unknown field is an error, unless its
 * value is `undefined` or `null`.
 * @internal
 */
export function isOptions<Options extends object>(fields: FieldChecks<Options>): ArgumentCheck {
  // A plain object is twice as fast as a Map here, but its inherited properties must be masked.
  const inherited = Object.getOwnPropertyNames(Object.prototype).map((name) => [name, undefined]);
  const checks: Readonly<Record<string, ArgumentCheck | undefined>> = {
    ...Object.fromEntries(inherited),
    ...fields,
  };
  return (given, call, name) => {
    if (given === undefined || given === null) return;
    if (typeof given !== "object" || Array.isArray(given))
      refuseArgument(call, name, "an object", shownArgument(given));
    for (const field in given) {
      const value: unknown = given[field as keyof typeof given];
      if (value === undefined || value === null) continue;
      const check = checks[field];
      if (check !== undefined) check(value, call, field);
      // Ignore inherited properties, such as an AbortController's `abort`: the caller did not set
      // them.
      else if (Object.hasOwn(given, field)) throw unknownOption(call, field, Object.keys(fields));
    }
  };
}
