/*
 * A cursor is base64url of a 6-byte checksum, followed by the last key of a page without the list's
 * prefixes. It can therefore not point outside its list. The checksum also covers the prefixes and
 * the order. It detects mistakes, but is not a signature.
 */
import { createHash } from "node:crypto";
import { EngineError } from "../../base/errors.ts";
import type { RecordSelection } from "./record-types.ts";

const checksumBytes = 6;

/** Returns the cursor of the page that follows `key`, in a list of the records under `root`. */
export function cursorAfter(root: string, selection: RecordSelection, key: string): string {
  const prefix = selection.prefix ?? "";
  const checksum = createHash("sha256")
    .update(JSON.stringify([root + prefix, selection.order ?? "ascending", root + key]))
    .digest()
    .subarray(0, checksumBytes);
  return Buffer.concat([checksum, Buffer.from(key.slice(prefix.length))]).toString("base64url");
}

/**
 * Returns the key that `cursor` follows.
 *
 * @throws EngineError `INVALID_REQUEST` if the cursor is damaged or belongs to another list
 */
export function keyOfCursor(root: string, selection: RecordSelection, cursor: string): string {
  const rest = Buffer.from(cursor, "base64url").subarray(checksumBytes).toString();
  const key = (selection.prefix ?? "") + rest;
  if (cursorAfter(root, selection, key) === cursor) return key;
  const what =
    "records.list: the cursor is damaged, or is from a list with another prefix or order";
  throw new EngineError(
    "INVALID_REQUEST",
    `${what}; pass nextCursor unchanged, or start without it`,
  );
}
