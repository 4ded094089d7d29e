import type { LogIndex, NodeId } from "../../../base/ids.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { Alarm, ExpectedMember, Place } from "../driver/membership/system-command.ts";
import { MemberReservations } from "./member-reservations.ts";

/** The data directory that a node had when it was removed from the cluster. */
export interface Removal {
  /** 32 hexadecimal digits. */
  readonly instanceId: string;
  /** Index of the entry that removed the node. */
  readonly index: LogIndex;
}

/** Removals that were logged below this level retired no ID, and a replay must give the same state. */
export const RETIRED_IDS_LEVEL = 8;

/** Maximum number of removals to remember. Beyond it, the oldest is forgotten. */
export const REMOVALS_MAX = 256;

/**
 * Maps each node ID to its current data directory, and to the directory it had when it was last
 * removed, so that a removed node can be notified if it returns (rule: node-identity). Also holds
 * the feature level and the alarms. This is replicated state and depends only on the log.
 */
export class InstanceRegistry {
  readonly reservations = new MemberReservations();
  /** The voter that is being replaced, until it has been added again (rule: voter-replacement). */
  expected: ExpectedMember | undefined;
  /** The alarms that operators have raised, sorted by member and then by type. */
  alarms: readonly Alarm[] = [];
  #level = 1;
  readonly #instances = new Map<NodeId, string>();
  readonly #removals = new Map<NodeId, Removal>();
  readonly #places = new Map<NodeId, Place>();
  /** IDs of the current members, or `undefined` until `configured` is first called. */
  #members: ReadonlySet<NodeId> | undefined;

  /** The feature level that all members have announced support for. */
  get level(): number {
    return this.#level;
  }

  raiseLevel(level: number): void {
    this.#level = Math.max(this.#level, level);
  }

  /** Sorted by node ID. */
  get instances(): readonly (readonly [NodeId, string])[] {
    return [...this.#instances].sort(([a], [b]) => a - b);
  }

  /** Sorted by node ID. */
  get removals(): readonly (readonly [NodeId, Removal])[] {
    return [...this.#removals].sort(([a], [b]) => a - b);
  }

  /** Whether the node is a member. Always true until `configured` is first called. */
  isMember(id: NodeId): boolean {
    return this.#members?.has(id) !== false;
  }

  /** Addresses recorded since the members were added, sorted by node ID. */
  get places(): readonly (readonly [NodeId, Place])[] {
    return [...this.#places].sort(([a], [b]) => a - b);
  }

  placeOf(id: NodeId): Place | undefined {
    return this.#places.get(id);
  }

  instanceOf(id: NodeId): string | undefined {
    return this.#instances.get(id);
  }

  removalOf(id: NodeId): Removal | undefined {
    return this.#removals.get(id);
  }

  /**
   * Records a member's instance ID on first contact. The first record for a node ID wins, as two
   * leaders may each propose one. A command that was in flight when its node was removed is
   * ignored, even if the ID has been re-added, because it would lock out the replacement directory.
   */
  register(id: NodeId, instanceId: string): void {
    if (this.#instances.has(id) || this.#members?.has(id) === false) return;
    if (this.#removals.get(id)?.instanceId === instanceId) return;
    this.#instances.set(id, instanceId);
  }

  /** Records a member's address, unless `instanceId` is not the instance registered for `id`. */
  place(id: NodeId, instanceId: string, place: Place): void {
    if (this.#instances.get(id) === instanceId) this.#places.set(id, place);
  }

  /**
   * Forgets the instances of removed nodes, so that their IDs can be re-added with new directories.
   * Outgoing voters remain members until the joint configuration ends.
   */
  configured(configuration: MembershipConfiguration): void {
    const { logId, members, outgoingVoters = [] } = configuration;
    const current = new Set([...members.map(({ id }) => id), ...outgoingVoters]);
    if (this.#level >= RETIRED_IDS_LEVEL) {
      for (const id of this.#members ?? []) if (!current.has(id)) this.reservations.retire(id);
    }
    this.reservations.configured(configuration);
    const awaited = this.expected?.nodeId;
    if (awaited !== undefined && current.has(awaited) && !this.isMember(awaited)) {
      this.expected = undefined;
    }
    this.#members = current;
    for (const [id, instanceId] of this.instances) {
      if (current.has(id)) continue;
      this.#instances.delete(id);
      this.#places.delete(id);
      this.remember(id, { instanceId, index: logId.index });
    }
  }

  /** Restores an instance record from a snapshot. */
  restoreInstance(id: NodeId, instanceId: string): void {
    this.#instances.set(id, instanceId);
  }

  /** Records a removal, replacing any earlier one for the same ID. */
  remember(id: NodeId, removal: Removal): void {
    this.#removals.set(id, removal);
    if (this.#removals.size <= REMOVALS_MAX) return;
    // Break ties by the lower ID, because map order differs after a snapshot restore.
    const [oldest] = this.removals.reduce((a, b) => (b[1].index < a[1].index ? b : a));
    this.#removals.delete(oldest);
  }
}
