import type { BatchId } from "../../../base/ids.ts";
import type { Envelope } from "../../../raft/message.ts";
import { Fifo } from "./fifo.ts";

interface Held {
  readonly batch: BatchId;
  readonly envelopes: readonly Envelope[];
}

/**
 * Holds messages until the log batch they depend on is durable, then releases them in order. If too
 * many are held, new messages are dropped and counted; Raft tolerates this as it does network loss.
 */
export class HeldMessages {
  readonly #max: number;
  readonly #held = new Fifo<Held>();
  #count = 0;
  #dropped = 0;

  constructor(max: number) {
    this.#max = max;
  }

  get count(): number {
    return this.#count;
  }

  /** Number of messages dropped because too many were held. */
  get dropped(): number {
    return this.#dropped;
  }

  hold(batch: BatchId, envelopes: readonly Envelope[]): void {
    if (this.#count + envelopes.length > this.#max) {
      this.#dropped += envelopes.length;
      return;
    }
    this.#count += envelopes.length;
    this.#held.push({ batch, envelopes });
  }

  /** Sends all messages that depend on batch `persisted` or an earlier one. */
  release(persisted: BatchId, send: (envelope: Envelope) => void): void {
    while (this.#held.length > 0) {
      const next = this.#held.peek()!;
      if (next.batch > persisted) return;
      this.#held.shift();
      this.#count -= next.envelopes.length;
      for (const envelope of next.envelopes) send(envelope);
    }
  }
}
