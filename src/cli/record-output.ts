import type { KeyValue } from "../client/api/client-types.ts";
import type { KeyRange } from "../client/api/kv/range.ts";
import type { KeyRecord } from "../client/api/watch-types.ts";
import { escaped, jsonBytes } from "./printable.ts";

/** Formats a key and its value as one unambiguous line. */
export function recordLine({ key, value }: KeyValue, keysOnly: boolean): string {
  return keysOnly ? `${escaped(key)}\n` : `${escaped(key)}\t${escaped(value)}\n`;
}

/** Converts a record, with all its metadata, to JSON output. */
export function jsonRecord(record: KeyRecord, keysOnly = false): object {
  const { key, value, createRevision, modRevision, version, lease } = record;
  return {
    ...jsonBytes("key", key),
    ...(keysOnly ? {} : jsonBytes("value", value)),
    createRevision,
    modRevision,
    version,
    ...(lease === 0 ? {} : { lease }),
  };
}

export function jsonRange({ entries, count, more, revision }: KeyRange, keysOnly: boolean): object {
  return {
    revision,
    count,
    more,
    entries: entries.map((record) => jsonRecord(record, keysOnly)),
  };
}
