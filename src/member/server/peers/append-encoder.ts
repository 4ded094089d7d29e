import type { AppendEntries } from "../../../raft/message.ts";
import { encodeAppendEntriesRequest } from "../../../wire/codec/append-entries-request.ts";
import { Slab } from "../../../wire/codec/slab.ts";

/** Encodes a leader's AppendEntries requests. Up-to-date followers share one encoding. */
export class AppendEncoder {
  readonly #slab = new Slab();
  /** The last encoded request, cached until the next one (one heartbeat interval at most). */
  #last: { readonly request: AppendEntries; readonly bytes: Uint8Array } | undefined;

  /** The returned bytes are shared and must not be modified. */
  encode(request: AppendEntries): Uint8Array {
    if (this.#last === undefined || !isSame(this.#last.request, request)) {
      this.#last = { request, bytes: encodeAppendEntriesRequest(request, this.#slab) };
    }
    return this.#last.bytes;
  }
}

/** Within a term, the same index and length imply the same entries (Raft §5.3). */
function isSame(one: AppendEntries, other: AppendEntries): boolean {
  return (
    one.term === other.term &&
    one.prev.index === other.prev.index &&
    one.entries.length === other.entries.length &&
    one.leaderCommit === other.leaderCommit &&
    one.round === other.round
  );
}
