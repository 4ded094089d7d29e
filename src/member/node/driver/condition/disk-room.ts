import type { NodeId } from "../../../../base/ids.ts";
import type { Envelope, Message } from "../../../../raft/message.ts";

/**
 * Tracks whether this node and its peers have disk space for another log segment. Followers report
 * a full disk in append responses, so that a leader with a full disk can pick a successor.
 */
export class DiskRoom {
  /** Whether this node has space for another segment. */
  available = true;
  readonly #peersWithout = new Set<NodeId>();

  /** Returns true unless the peer last reported a full disk. */
  peerHas(peer: NodeId): boolean {
    return !this.#peersWithout.has(peer);
  }

  received(from: NodeId, message: Message): void {
    if (message.kind !== "appendEntriesResponse") return;
    if (message.noRoom) this.#peersWithout.add(from);
    else if (this.#peersWithout.size > 0) this.#peersWithout.delete(from);
  }

  /** Sets `noRoom` on an outgoing append response if the local disk is full. */
  told(envelope: Envelope): Envelope {
    const { to, message } = envelope;
    if (this.available || message.kind !== "appendEntriesResponse") return envelope;
    return { to, message: { ...message, noRoom: true } };
  }
}
