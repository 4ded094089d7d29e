import { encodeAppendEntriesRequest, Slab } from "@d-engine/codec";
import type { AppendEntries } from "@d-engine/core";

/** Encodes the appends of one node. Followers that keep up are sent the same, one after the other, and share it. */
export class AppendEncoder {
  readonly #slab = new Slab();
  /** Kept until the next request, which is a heartbeat at the latest. */
  #last: { readonly request: AppendEntries; readonly bytes: Uint8Array } | undefined;

  /** The bytes must not be changed. */
  encode(request: AppendEntries): Uint8Array {
    if (this.#last === undefined || !isSame(this.#last.request, request)) {
      this.#last = { request, bytes: encodeAppendEntriesRequest(request, this.#slab) };
    }
    return this.#last.bytes;
  }
}

/** Within a term a leader's log only grows, so the same place and length mean the same entries (Raft §5.3). */
function isSame(one: AppendEntries, other: AppendEntries): boolean {
  return (
    one.term === other.term &&
    one.prev.index === other.prev.index &&
    one.entries.length === other.entries.length &&
    one.leaderCommit === other.leaderCommit &&
    one.round === other.round
  );
}
