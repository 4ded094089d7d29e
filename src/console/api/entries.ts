import type { KvPair } from "../../wire/codec/kv-command.ts";
import type { KeyEntry } from "../api-types.ts";
import { base64 } from "./fields.ts";

const previewBytes = 160;

export function entryOf(pair: KvPair): KeyEntry {
  const { key, value, createRevision, modRevision, version, lease } = pair;
  return {
    key: base64(key),
    preview: base64(value.subarray(0, previewBytes)),
    valueBytes: value.length,
    ...{ createRevision, modRevision, version, lease },
  };
}
