import { countWork } from "../../../base/work.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { DeleteRangeCommand, KeySpan } from "../../../wire/codec/kv-command.ts";
import type { KvStore } from "../kv-store.ts";
import { refused } from "../leases/lease-store.ts";
import { type InParts, PART_KEYS, runToCompletion } from "../parts.ts";
import { type KeyRange, spanRange } from "../prefix-range.ts";
import type { RecordReader } from "../records/record-reader.ts";
import type { WriteOutcome, WriteRefusal } from "../write-outcome.ts";

/** Deletes a range of keys in byte order, in one revision. An empty range creates no revision. */
export function applyDeleteRange(store: KvStore, command: DeleteRangeCommand): WriteOutcome {
  return runToCompletion(deleteRangeInParts(store, command));
}

/** Like `applyDeleteRange`, but in steps. */
export function* deleteRangeInParts(
  store: KvStore,
  command: DeleteRangeCommand,
): InParts<WriteOutcome> {
  const refusal = command.unlimited ? undefined : deleteRefusal(store, [command]);
  if (refusal !== undefined) return refused(store, refusal);
  const deleted = yield* removeSpan(store, command);
  store.commit();
  const detail = { kind: "deleted", deleted } as const;
  return { succeeded: true, revision: store.revision, existed: deleted > 0, detail };
}

/** Deletes a range of keys and returns how many. The caller commits the revision. */
export function* removeSpan(store: KvStore, span: KeySpan): InParts<number> {
  const range = spanRange(span);
  let deleted = 0;
  for (;;) {
    const keys = firstKeys(store, range);
    store.removeKeys(keys);
    deleted += keys.length;
    countWork("applying commands", keys.length);
    if (keys.length < PART_KEYS) return deleted;
    yield;
  }
}

/** Collects one step's keys up front, because the index must not change during traversal. */
function firstKeys({ records }: KvStore, range: KeyRange): readonly string[] {
  const keys: string[] = [];
  records.walk(range, (key) => keys.push(key) < PART_KEYS);
  return keys;
}

/** Returns a refusal if the spans hold more keys than one command may delete. */
export function deleteRefusal(
  { records }: KvStore,
  spans: readonly KeySpan[],
): WriteRefusal | undefined {
  if (records.size <= DELETE_KEYS_MAX && spans.length <= 1) return undefined;
  // Searching for thousands of single keys would block the event loop.
  if (spans.length <= DELETE_KEYS_MAX && spans.every(({ rangeEnd }) => rangeEnd === undefined))
    return undefined;
  let keys = 0;
  for (const span of spans) {
    keys += keysIn(records, span);
    if (keys > DELETE_KEYS_MAX) return TOO_MANY_DELETES;
  }
  return undefined;
}

/** Counts the keys that a delete would remove. A single key needs no search of the ordered index. */
function keysIn(records: RecordReader, span: KeySpan): number {
  if (span.rangeEnd !== undefined) return records.count(spanRange(span));
  return records.get(keyToString(span.key)) === undefined ? 0 : 1;
}

/** Maximum keys that one command may delete. A constant, because it is checked at apply time. */
export const DELETE_KEYS_MAX = 100_000;

/** The refusal of a command that exceeds `DELETE_KEYS_MAX` and is not `unlimited`. */
export const TOO_MANY_DELETES: WriteRefusal = Object.freeze({
  code: "INVALID_REQUEST",
  message:
    `the command would delete more than ${DELETE_KEYS_MAX} keys, which would block all other calls; ` +
    "delete several smaller ranges instead",
});

/** Returns how many keys a delete removes at most. */
export function keysInSpan(store: KvStore, span: KeySpan): number {
  return span.rangeEnd === undefined ? 1 : store.records.count(spanRange(span));
}
