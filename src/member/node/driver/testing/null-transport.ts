import type { Envelope } from "../../../../raft/message.ts";
import type { Transport } from "../../../../raft/ports/transport.ts";

/** The transport for a node without peers. It counts and drops all messages. */
export class NullTransport implements Transport {
  #dropped = 0;

  /** Number of messages dropped. */
  get dropped(): number {
    return this.#dropped;
  }

  start(): void {
    // Nothing will ever arrive.
  }

  send(_envelope: Envelope): void {
    this.#dropped += 1;
  }

  setMembers(): void {
    // No member is reachable through this transport.
  }

  async close(): Promise<void> {
    // Nothing to release.
  }
}
