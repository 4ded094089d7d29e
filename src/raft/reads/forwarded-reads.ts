import type { NodeId, RequestId } from "../../base/ids.ts";
import type { ReadIndexId } from "../message.ts";

/** A local read that is waiting for the leader's response. */
export interface ForwardedRead {
  readonly requestId: RequestId;
  readonly leaderId: NodeId;
  readonly sentMs: number;
}

/**
 * The reads for which a follower or learner has requested an index from the leader. Ids are never
 * reused, even across restarts: the response to a first attempt must not confirm a retry, which may
 * have begun after a later write.
 */
export class ForwardedReads {
  readonly #nonce: number;
  #sequence = 0;
  readonly #pending = new Map<number, ForwardedRead>();

  constructor(nonce: number) {
    this.#nonce = nonce;
  }

  get size(): number {
    return this.#pending.size;
  }

  add(read: ForwardedRead): ReadIndexId {
    this.#sequence++;
    this.#pending.set(this.#sequence, read);
    return { nonce: this.#nonce, sequence: this.#sequence };
  }

  /** Removes and returns a read, or `undefined` if it is finished, abandoned or unknown. */
  take(id: ReadIndexId, from: NodeId): ForwardedRead | undefined {
    if (id.nonce !== this.#nonce) return undefined;
    const read = this.#pending.get(id.sequence);
    if (read === undefined || read.leaderId !== from) return undefined;
    this.#pending.delete(id.sequence);
    return read;
  }

  /** Removes every read sent before `beforeMs`. */
  takeOlder(beforeMs: number): readonly ForwardedRead[] {
    const old: ForwardedRead[] = [];
    for (const [sequence, read] of this.#pending) {
      if (read.sentMs >= beforeMs) break; // the map is in send order
      old.push(read);
      this.#pending.delete(sequence);
    }
    return old;
  }

  /** Removes every read that was sent to a node other than `leaderId`. */
  takeOthers(leaderId: NodeId | undefined): readonly ForwardedRead[] {
    const others: ForwardedRead[] = [];
    for (const [sequence, read] of this.#pending) {
      if (read.leaderId === leaderId) continue;
      others.push(read);
      this.#pending.delete(sequence);
    }
    return others;
  }
}
