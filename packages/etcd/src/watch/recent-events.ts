import type { KvEvent, LeaseNames } from "@d-engine/kv";
import { encodeEvent } from "./watch-answers.js";

/** When so many are remembered, all are forgotten. */
const eventsMax = 256;
/** Larger ones take longer to copy into each answer than to encode. */
const eventBytesMax = 4_096;

/** Encodes the newest events once for all watches of a node: those with the same wishes are given the same objects. */
export class RecentEvents {
  readonly #encoded = new Map<KvEvent, Uint8Array>();

  /** As `encodeEvent`. The bytes are shared, and must not be changed. */
  encode(event: KvEvent, withPrevious: boolean, leases: LeaseNames): Uint8Array {
    // What is remembered shows all that the event has.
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
