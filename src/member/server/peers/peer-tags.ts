import type { ReadIndexId } from "@d-engine/core";

/** Returns a tag that tells apart the ReadIndex requests from one peer. */
export function readIdTag(id: ReadIndexId): string {
  return `${id.nonce}:${id.sequence}`;
}
