import { keyToString } from "../../../wire/codec/key-string.ts";
import type { CompareAndSwapCommand } from "../../../wire/codec/write-command.ts";
import type { KvStore } from "../kv-store.ts";
import { type KvRecord, recordValue } from "../records/record.ts";
import type { WriteOutcome } from "../write-outcome.ts";

/**
 * Sets the key if it holds exactly the expected bytes. With no expected value, the key must be
 * absent, not just empty. A match behaves exactly like a put; a mismatch changes nothing.
 */
export function applyCompareAndSwap(store: KvStore, command: CompareAndSwapCommand): WriteOutcome {
  const key = keyToString(command.key);
  const record = store.records.get(key);
  const succeeded = matches(record, command.expected);
  if (succeeded) store.set(key, command.value, 0, command.value.length);
  store.commit();
  return { succeeded, revision: store.revision, existed: record !== undefined };
}

function matches(record: KvRecord | undefined, expected: Uint8Array | undefined): boolean {
  if (record === undefined || expected === undefined) return record === expected;
  const actual = recordValue(record);
  return actual.length === expected.length && Buffer.compare(actual, expected) === 0;
}
