import type { NodeId } from "../../../base/ids.ts";
import type { Message } from "../../../raft/message.ts";

/** A peer's unary call that this node has not responded to yet. */
interface PendingAnswer {
  readonly kind: Message["kind"];
  /** Matches a response to one of several calls of the same kind, if the message allows that. */
  readonly tag: string;
  readonly answer: (message: Message) => void;
}

/**
 * Routes the core's responses back to the pending calls. The core only sees messages, so a response
 * goes to the oldest call with the same kind and tag. Responses are self-describing (term, campaign
 * term, read id), so a mix-up between similar calls is harmless. If a peer has too many pending
 * calls, its oldest call is dropped and left to time out.
 */
export class PendingAnswers {
  readonly #max: number;
  readonly #byPeer = new Map<NodeId, PendingAnswer[]>();

  constructor(max = 256) {
    this.#max = max;
  }

  /** Registers a call. Returns a function that removes it if it is canceled. */
  add(peer: NodeId, pending: PendingAnswer): () => void {
    const list = this.#byPeer.get(peer) ?? [];
    this.#byPeer.set(peer, list);
    list.push(pending);
    if (list.length > this.#max) list.shift();
    return () => {
      const at = list.indexOf(pending);
      if (at >= 0) list.splice(at, 1);
    };
  }

  /** Delivers a response to its call. Returns false if no call is waiting for it. */
  resolve(peer: NodeId, kind: Message["kind"], tag: string, message: Message): boolean {
    const list = this.#byPeer.get(peer);
    const at = list?.findIndex((pending) => pending.kind === kind && pending.tag === tag) ?? -1;
    if (list === undefined || at < 0) return false;
    const [pending] = list.splice(at, 1);
    pending!.answer(message);
    return true;
  }

  count(peer: NodeId): number {
    return this.#byPeer.get(peer)?.length ?? 0;
  }
}
