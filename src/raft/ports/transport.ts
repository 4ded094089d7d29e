import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { Member } from "../membership/configuration.ts";
import type { Envelope, Message } from "../message.ts";

/**
 * Carries messages between nodes on a best-effort basis: they may be lost, duplicated, or reordered
 * across reconnects. Queues are bounded. Overflowing messages are dropped and counted, and the peer
 * is reported as `unreachable`.
 */
export interface Transport {
  start(listener: TransportListener): void;
  /** Queues one message. Never blocks and never throws. */
  send(envelope: Envelope): void;
  /** Sets all members, including this node. Called before the first message to a new member. */
  setMembers(members: readonly Member[]): void;
  /**
   * Reconnects to all members to repeat the handshake. A member that knows this node was removed
   * then reports it through `removed`. A node without a leader calls this periodically.
   */
  greetMembers?(): void;
  /** Reconnects to one member to repeat the handshake. */
  reconnect?(peer: NodeId): void;
  close(): Promise<void>;
}

export interface TransportListener {
  receive(from: NodeId, message: Message): void;
  /** The connection to the peer broke or its queue overflowed, so messages may have been lost. */
  unreachable(peer: NodeId): void;
  /** A member has applied entry `by`, which removed this node from the cluster. */
  removed?(by: LogIndex): void;
  /**
   * A member has seen a newer incarnation of this node's storage, or found that it lost
   * acknowledged entries. The storage was copied or rolled back and must not be trusted.
   */
  outdated?(by: NodeId): void;
}
