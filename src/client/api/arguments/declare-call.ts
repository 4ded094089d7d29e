import { type ArgumentCheck, type FieldChecks, isOptions } from "./checks.ts";

/**
 * Declares a method's arguments. Call the returned function first in the method, with the arguments
 * by name. It throws `INVALID_REQUEST` for the first invalid one.
 *
 * @example
 * const checkWithLock = declareCall("withLock", { name: isText, work: isFunction });
 * checkWithLock({ name, work });
 * @internal
 */
export function declareCall<Name extends string>(
  call: string,
  checks: { readonly [Argument in Name]: ArgumentCheck },
): (given: { readonly [Argument in Name]: unknown }) => void {
  const all = Object.entries<ArgumentCheck>(checks) as [Name, ArgumentCheck][];
  return (given) => {
    for (const [name, check] of all) check(given[name], call, name);
  };
}

/**
 * Like `declareCall`, but checks only the options, which avoids allocating an object per call.
 *
 * @example
 * const checkPut = declareOptions<PutOptions>("put", { ...CALL_CHECKS, ttlMs: isNumber, lease: isLease });
 * checkPut(options);
 * @internal
 */
export function declareOptions<Options extends object>(
  call: string,
  fields: FieldChecks<Options>,
): (options: Options | undefined) => void {
  const check = isOptions(fields);
  return (options) => {
    if (options !== undefined) check(options, call, "options");
  };
}
