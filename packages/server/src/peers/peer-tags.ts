import type { ReadIndexId } from "@d-engine/core";

/** Returns a tag that distinguishes one peer's ReadIndex requests. */
export function readIdTag(id: ReadIndexId): string {
  return `${id.nonce}:${id.sequence}`;
}
