import { afterPrefix } from "../../client/api/key-selection.ts";
import { recipesRoot } from "../../coordination/recipe-keys.ts";
import { keyToString, stringToKey } from "../../wire/codec/key-string.ts";
import type { KeySpan } from "../../wire/codec/kv-command.ts";

/** The keys in which locks, schedules and the other recipes keep their state. */
export const INTERNAL_SPAN = {
  key: stringToKey(recipesRoot),
  rangeEnd: afterPrefix(stringToKey(recipesRoot)),
} as const;

/** `key` has one character per byte. */
export function isInternal(key: string): boolean {
  return key.startsWith(recipesRoot);
}

/** Whether the prefix covers the internal keys without naming them. */
export function surroundsInternal(prefix: Uint8Array): boolean {
  const name = recipesRoot.slice(0, -1);
  return prefix.length < name.length && name.startsWith(keyToString(prefix));
}

/** Splits a span that reaches past the internal keys into the parts before and after them. */
export function withoutInternal({ key, rangeEnd }: KeySpan): KeySpan[] {
  const isBefore = Buffer.compare(key, INTERNAL_SPAN.key) < 0;
  const isAfter = Buffer.compare(key, INTERNAL_SPAN.rangeEnd) > 0;
  const rest = { key: isAfter ? key : INTERNAL_SPAN.rangeEnd, rangeEnd };
  return isBefore ? [{ key, rangeEnd: INTERNAL_SPAN.key }, rest] : [rest];
}
