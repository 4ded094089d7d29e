import type { Member, MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { Transport } from "../../../../raft/ports/transport.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { MemberAddresses } from "./member-addresses.ts";

/**
 * Keeps the transport's peer list up to date. It includes the current members, the outgoing voters
 * of a joint configuration, and removed nodes that the leader is still notifying of their removal.
 */
export class ReachableMembers {
  readonly #node: RaftNode;
  readonly #transport: Transport;
  readonly #places: MemberAddresses;
  #registered: readonly Member[] = [];
  /** Removed members that the leader still replicates to. */
  #departing: readonly Member[] = [];

  constructor(node: RaftNode, transport: Transport, places: MemberAddresses) {
    this.#node = node;
    this.#transport = transport;
    this.#places = places;
  }

  /** Called at startup, when the configuration changes and when a member moves. */
  update(configuration: MembershipConfiguration): void {
    const { members, leaving = [] } = this.#places.recorded(configuration);
    const current = [...members, ...leaving];
    const ids = new Set(current.map(({ id }) => id));
    const former = this.#registered.filter(({ id }) => !ids.has(id));
    this.#departing = former.filter(({ id }) => this.#isSentTo(id));
    this.#registered = [...current, ...this.#departing];
    this.#transport.setMembers(this.#registered);
  }

  /** Drops removed members that are no longer replicated to. Called periodically. */
  review(): void {
    if (this.#departing.every(({ id }) => this.#isSentTo(id))) return;
    this.update(this.#node.configuration);
  }

  #isSentTo(id: Member["id"]): boolean {
    return this.#node.replicationStateOf(id) !== undefined;
  }
}
