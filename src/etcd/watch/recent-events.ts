import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import type { LeaseNames } from "../../store/kv/store-state.ts";
import { encodeEvent } from "./watch-answers.ts";

/** The cache is cleared when it reaches this size. */
const eventsMax = 256;
/** Maximum size of a cached event. Larger events are faster to encode than to copy. */
const eventBytesMax = 4_096;

/** Caches encoded events for all watches. Watches with the same options share the same objects. */
export class RecentEvents {
  readonly #encoded = new Map<KvEvent, Uint8Array>();

  /** Like `encodeEvent`, but the returned bytes are shared and must not be modified. */
  encode(event: KvEvent, withPrevious: boolean, leases: LeaseNames): Uint8Array {
    // Cached encodings always include the previous value.
    if (!withPrevious && event.previous !== undefined) return encodeEvent(event, false, leases);
    const known = this.#encoded.get(event);
    if (known !== undefined) return known;
    const bytes = encodeEvent(event, true, leases);
    if (bytes.length > eventBytesMax) return bytes;
    if (this.#encoded.size === eventsMax) this.#encoded.clear();
    this.#encoded.set(event, bytes);
    return bytes;
  }
}
