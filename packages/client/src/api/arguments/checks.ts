import { defaultMaxListeners, getMaxListeners, setMaxListeners } from "node:events";
import { EngineError } from "@d-engine/core";
import { shownArgument } from "./shown-argument.js";
import { warnOfNoOptions, warnOfUnknownOption } from "./unknown-option.js";

/**
 * Throws `INVALID_REQUEST` for what cannot be the argument `name` of `call`.
 * @internal
 */
export type ArgumentCheck = (value: unknown, call: string, name: string) => void;

/**
 * One check for each field that `Options` has, so that a new one cannot be forgotten.
 * @internal
 */
export type FieldChecks<Options> = { readonly [Field in keyof Required<Options>]: ArgumentCheck };

/** Throws what a caller is told: what was expected, and what came. */
export function refuseArgument(call: string, name: string, demand: string, got: string): never {
  throw new EngineError("INVALID_REQUEST", `${call}: ${name} must be ${demand}, got ${got}`);
}

/**
 * A check of single values.
 * @internal
 */
export function checkOf(demand: string, fits: (value: unknown) => boolean): ArgumentCheck {
  return (value, call, name) => {
    if (!fits(value)) refuseArgument(call, name, demand, shownArgument(value));
  };
}

/**
 * Also `Infinity`: bounds are looked at elsewhere.
 * @internal
 */
export const isNumber = checkOf("a number", (value) => typeof value === "number");
/**
 * 0 or more.
 * @internal
 */
export const isInteger = checkOf("an integer, 0 or more", (value) => {
  return Number.isSafeInteger(value) && Number(value) >= 0;
});
/**
 * True or false.
 * @internal
 */
export const isBoolean = checkOf("true or false", (value) => typeof value === "boolean");
/**
 * A string.
 * @internal
 */
export const isText = checkOf("a string", (value) => typeof value === "string");
/**
 * A function.
 * @internal
 */
export const isFunction = checkOf("a function", (value) => typeof value === "function");
/**
 * Any object.
 * @internal
 */
export const isObject = checkOf("an object", (value) => {
  return typeof value === "object" && value !== null;
});
/**
 * Bytes, or the text that stands for them.
 * @internal
 */
export const isBytes = checkOf("a string or a Uint8Array", (value) => {
  return typeof value === "string" || value instanceof Uint8Array;
});
/**
 * An array.
 * @internal
 */
export const isArray = checkOf("an array", Array.isArray);
const hasAborted = checkOf("an AbortSignal", (value) => {
  return typeof value === "object" && value !== null && "aborted" in value;
});
/**
 * One of another library, or of another realm, is as good. It may end any number of calls: Node.js takes
 * more than ten for a leak, and warns, unless it is told otherwise.
 * @internal
 */
export const isSignal: ArgumentCheck = (value, call, name) => {
  hasAborted(value, call, name);
  if (value instanceof EventTarget && listenersMaxOf(value) === defaultMaxListeners) {
    setMaxListeners(Number.POSITIVE_INFINITY, value);
  }
};

function listenersMaxOf(target: EventTarget): number {
  try {
    return getMaxListeners(target);
  } catch {
    // Node.js 20 has no answer for a target that may have any number.
    return 0;
  }
}

/**
 * For what is looked at elsewhere.
 * @internal
 */
export const isAnything: ArgumentCheck = () => undefined;

/**
 * A string that no message may show.
 * @internal
 */
export const isSecret: ArgumentCheck = (value, call, name) => {
  if (typeof value !== "string") refuseArgument(call, name, "a string", `a ${typeof value}`);
};

/**
 * One of these strings.
 * @internal
 */
export function isOneOf(...choices: readonly string[]): ArgumentCheck {
  const shown = choices.map((choice) => JSON.stringify(choice)).join(", ");
  return checkOf(`one of ${shown}`, (value) => choices.includes(value as string));
}

/**
 * The same for what may be left out.
 * @internal
 */
export function optional(check: ArgumentCheck): ArgumentCheck {
  return (value, call, name) => {
    if (value !== undefined && value !== null) check(value, call, name);
  };
}

/**
 * Options with these fields, each of which may be left out, like all of them. What we do not know is
 * warned of and not refused: programs may hand over objects that hold more than is meant for us, or the
 * position that `keys.map(client.get, client)` adds.
 * @internal
 */
export function isOptions<Options extends object>(fields: FieldChecks<Options>): ArgumentCheck {
  // A plain object answers twice as fast as a map; what it inherits must not be taken for a field.
  const inherited = Object.getOwnPropertyNames(Object.prototype).map((name) => [name, undefined]);
  const checks: Readonly<Record<string, ArgumentCheck | undefined>> = {
    ...Object.fromEntries(inherited),
    ...fields,
  };
  return (given, call) => {
    if (given === undefined || given === null) return;
    if (typeof given !== "object" || Array.isArray(given)) {
      warnOfNoOptions(call, shownArgument(given));
      return;
    }
    for (const field in given) {
      const value: unknown = given[field as keyof typeof given];
      if (value === undefined || value === null) continue;
      const check = checks[field];
      if (check !== undefined) check(value, call, field);
      // What a class brings along, as the `abort` of an AbortController, was not written by the caller.
      else if (Object.hasOwn(given, field)) {
        warnOfUnknownOption(call, field, Object.keys(fields));
      }
    }
  };
}
