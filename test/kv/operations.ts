import * as fc from "fast-check";
import type { LogIndex } from "../../src/base/ids.ts";
import type { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import type { WriteOutcome } from "../../src/store/kv/write-outcome.ts";
import { applyNext, cas, del, put } from "./commands.ts";
import { type ShownRecord, seenRecord } from "./seen.ts";

export type Operation =
  | { readonly kind: "put"; readonly key: string; readonly value: string }
  | { readonly kind: "delete"; readonly key: string }
  | {
      readonly kind: "cas";
      readonly key: string;
      readonly expected: string | undefined;
      readonly value: string;
    }
  | { readonly kind: "skip" };

/** Keys that share prefixes, including some that end in 0x00 or 0xff. */
export const keys = fc
  .array(fc.constantFrom("\0", "a", "b", "\x7f", "\x80", "\xff"), { minLength: 1, maxLength: 4 })
  .map((characters) => characters.join(""));

export const prefixes = fc.oneof(keys, fc.constant(""));

/** Few values, including the empty one, so that swaps often match. */
const values = fc.constantFrom("", "x", "y", "xy");

export const operations: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("put"), key: keys, value: values }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("delete"), key: keys }) },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("cas"),
      key: keys,
      expected: fc.option(values, { nil: undefined }),
      value: values,
    }),
  },
  { weight: 1, arbitrary: fc.constant({ kind: "skip" }) },
) as fc.Arbitrary<Operation>;

/** Returns the operation's command, or `undefined` for a skipped entry. */
export function commandOf(operation: Operation): Uint8Array | undefined {
  switch (operation.kind) {
    case "put":
      return put(operation.key, operation.value);
    case "delete":
      return del(operation.key);
    case "cas":
      return cas(operation.key, operation.expected, operation.value);
    case "skip":
      return undefined;
  }
}

/** Applies `operation` to a machine. */
export function perform(machine: KvStateMachine, operation: Operation): WriteOutcome | undefined {
  const command = commandOf(operation);
  if (command !== undefined) return applyNext(machine, command);
  machine.skip((machine.lastApplied + 1) as LogIndex);
  return undefined;
}

/** Returns all records of a view in the model's format. */
export function recordsOf(view: Pick<ReturnType<KvStateMachine["view"]>, "walk">): ShownRecord[] {
  const records: ShownRecord[] = [];
  view.walk((key, record) => records.push(seenRecord(key, record)) > 0);
  return records;
}
