import type { ReadIndexId } from "../../../raft/message.ts";

/** Returns a tag that tells apart the ReadIndex requests from one peer. */
export function readIdTag(id: ReadIndexId): string {
  return `${id.nonce}:${id.sequence}`;
}
