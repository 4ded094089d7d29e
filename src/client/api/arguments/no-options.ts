/*
 * A call without options ends its parameters with `...extra: []`, and refuses options there. Other values pass,
 * because such a call is a valid callback: `ids.map(jobs.inspect, jobs)` adds an index.
 */
import { unknownOption } from "../../../base/unknown-option.ts";

/** Throws `INVALID_REQUEST` if the call, which has no options, was given some. @internal */
export function checkNoOptions(call: string, extra: readonly unknown[]): void {
  if (hasOptions(extra)) throw unknownOption(call, firstOption(extra[0])!, []);
}

/** Whether the arguments after a call's last parameter start with options. @internal */
export function hasOptions(extra: readonly unknown[]): boolean {
  return extra.length > 0 && firstOption(extra[0]) !== undefined;
}

/** Refuses what `hasOptions` has found, for a call that returns a promise without being `async`. @internal */
export function rejectOptions(call: string, extra: readonly unknown[]): Promise<never> {
  return Promise.reject(unknownOption(call, firstOption(extra[0])!, []));
}

function firstOption(given: unknown): string | undefined {
  if (typeof given !== "object" || given === null) return undefined;
  // An event or an error is an instance of a class. A plain object may come from another realm.
  const prototype: unknown = Object.getPrototypeOf(given);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return undefined;
  return Object.entries(given).find(([, value]) => value !== undefined && value !== null)?.[0];
}
