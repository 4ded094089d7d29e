import type { NodeId } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Message } from "../../../../raft/message.ts";
import type { Transport, TransportListener } from "../../../../raft/ports/transport.ts";

export interface Delivery {
  readonly message: Message;
  readonly delayMs: number;
}

/** Delivers messages between in-process drivers in order, with a latency of 1 ms. */
export class VirtualNetwork {
  readonly #clock: Clock;
  readonly #listeners = new Map<NodeId, TransportListener>();
  readonly #cut = new Set<NodeId>();
  /** Maps a message to its deliveries, so a test can drop, alter, duplicate or delay it. */
  disturb: (message: Message, to: NodeId) => readonly Delivery[] = (message) => [
    { message, delayMs: 1 },
  ];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  transport(self: NodeId): Transport {
    return {
      start: (listener) => {
        this.#listeners.set(self, listener);
      },
      send: ({ to, message }) => this.#deliver(self, to, message),
      setMembers: () => undefined,
      close: async () => {
        this.#listeners.delete(self);
      },
    };
  }

  /** Drops all messages to and from a node. */
  cut(id: NodeId): void {
    this.#cut.add(id);
  }

  heal(id: NodeId): void {
    this.#cut.delete(id);
  }

  #deliver(from: NodeId, to: NodeId, message: Message): void {
    if (this.#cut.has(from) || this.#cut.has(to)) return;
    for (const { message: delivered, delayMs } of this.disturb(message, to)) {
      this.#clock.setTimer(delayMs, () => {
        if (this.#cut.has(from) || this.#cut.has(to)) return;
        this.#listeners.get(to)?.receive(from, delivered);
      });
    }
  }
}
