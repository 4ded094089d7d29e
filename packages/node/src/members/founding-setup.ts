import type { Clock, Logger, NodeId, NodeIdentity } from "@d-engine/core";
import type { InstanceDirectory } from "./handshake.js";
import type { IncarnationTracker } from "./incarnation-tracker.js";
import type { Greet } from "./introduction.js";
import type { MemberGuard } from "./member-guard.js";
import type { GivenAddress } from "./member-search.js";
import type { PeerProof } from "./peer-proof.js";

export interface FoundingSetup {
  readonly identity: NodeIdentity;
  /** Whether the log of this node has no entry, and no snapshot stands for any. */
  readonly isEmpty: boolean;
  /** Initial members that are permanently lost. */
  readonly foundWithout: readonly NodeId[];
  /** Whether a start of this node would ask for the place of a directory that was lost. @defaultValue false */
  readonly mayReplace?: boolean | undefined;
  readonly applied: FoundingState;
  /** Which starts of the members' data directories were met. */
  readonly starts: IncarnationTracker;
  readonly greet: Greet;
  readonly secret?: PeerProof | undefined;
  readonly guard?: Pick<MemberGuard, "isActive"> | undefined;
  /** `host:port` at which this node is reached, if it can be called. */
  readonly address?: string | undefined;
  /** Where the settings of this start have the others, if not where the data directory does. */
  readonly addresses?: readonly GivenAddress[] | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The cluster state that this node has applied. */
export interface FoundingState extends InstanceDirectory {
  readonly hasData: boolean;
  isMember(id: NodeId): boolean;
  /** The directory that a node had when it was removed last. */
  formerInstanceOf(id: NodeId): string | undefined;
}
