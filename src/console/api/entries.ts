import type { KvPair } from "../../wire/codec/kv-command.ts";
import type { KeyEntry } from "../api-types.ts";

const previewBytes = 160;

export function entryOf(pair: KvPair): KeyEntry {
  const { key, value, createRevision, modRevision, version, lease } = pair;
  return {
    key: key.toBase64(),
    preview: value.subarray(0, previewBytes).toBase64(),
    valueBytes: value.length,
    ...{ createRevision, modRevision, version, lease },
  };
}
