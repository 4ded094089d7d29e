/* Finds the class of a stored error again. Only names can be stored, so a class is known by its ancestry. */
import { EngineError } from "../../../base/errors.ts";
import { PermanentFailure } from "../../api/job-errors.ts";
import type { StepSettings } from "./attempt-port.ts";

export type ErrorClasses = StepSettings["errors"];

export interface FoundClass {
  readonly prototype: object;
  /** False for an ancestor, and for a class that was only seen, which a handler may redefine in each run. */
  readonly isCertain: boolean;
}

const ancestorsMax = 5;
const seenMax = 1_000;
const builtIn = [
  AggregateError,
  EvalError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError,
  EngineError,
  PermanentFailure,
];
/** The prototypes of the errors that steps have thrown, by ancestry. `null` if two classes share one. */
const seen = new Map<string, object | null>();

/** Returns the ancestry of an error's class, and remembers the class. It is empty for a plain `Error`. */
export function noteClass(error: object): string[] {
  const names: string[] = [];
  const own = Object.getPrototypeOf(error);
  for (
    let one = own;
    one !== null && names.length < ancestorsMax;
    one = Object.getPrototypeOf(one)
  ) {
    if (!Object.hasOwn(one, "constructor")) continue;
    const name = String(one.constructor.name).slice(0, 100);
    if (name === "Error" || name === "Object") break;
    names.push(name);
  }
  const key = names.join();
  // The prototype of a replayed error may be a proxy.
  if (
    names.length > 0 &&
    Object.hasOwn(own, "constructor") &&
    (seen.has(key) || seen.size < seenMax)
  )
    seen.set(key, seen.has(key) && seen.get(key) !== own ? null : own);
  return names;
}

export function findClass(names: readonly string[], listed: ErrorClasses): FoundClass | undefined {
  for (const [at, name] of names.entries()) {
    const known = [...(listed ?? []), ...builtIn].find((one) => one.name === name);
    if (known !== undefined) return { prototype: known.prototype, isCertain: at === 0 };
    const prototype = seen.get(names.slice(at).join());
    if (prototype && worksWithoutConstructor(prototype)) return { prototype, isCertain: false };
  }
  return undefined;
}

/** A getter that reads a private field would throw on the copy, where it has so far given `undefined`. */
function worksWithoutConstructor(prototype: object): boolean {
  const probe = Object.create(prototype);
  try {
    for (let one = prototype; one !== null; one = Object.getPrototypeOf(one))
      for (const key of Object.getOwnPropertyNames(one)) void probe[key];
    return true;
  } catch {
    return false;
  }
}
