import type { LogId, NodeId } from "../../base/ids.ts";
import type { NodeStatus } from "../entry.ts";

/** A member of a cluster configuration. */
export interface Member {
  readonly id: NodeId;
  /** The `host:port` that peers and clients connect to. */
  readonly address: string;
  readonly status: NodeStatus;
  /** A label such as a data center name, reported by the member outside membership changes. */
  readonly zone?: string;
}

/** An immutable view of the members at one log position. The voters are the `active` members. */
export interface MembershipConfiguration {
  /** The entry that created this configuration, or (0, 0) for the bootstrap configuration. */
  readonly logId: LogId;
  /** The members, sorted by id. In a joint configuration, these are the incoming half. */
  readonly members: readonly Member[];
  /** The voters of the outgoing half in a joint configuration; otherwise `undefined`. */
  readonly outgoingVoters: readonly NodeId[] | undefined;
  /**
   * The outgoing voters of a joint configuration that are not in the incoming half, sorted by id.
   * Nodes must stay connected to them while their votes and logs count.
   */
  readonly leaving?: readonly Member[] | undefined;
}
