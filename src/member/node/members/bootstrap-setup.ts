import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import type { InstanceDirectory } from "./handshake.ts";
import type { IncarnationTracker } from "./incarnation-tracker.ts";
import type { Greet, Greeting, Introduction } from "./introduction.ts";
import type { MemberGuard } from "./member-guard.ts";
import type { GivenAddress } from "./member-search.ts";
import type { PeerProof } from "./peer-proof.ts";

export interface BootstrapSetup {
  readonly identity: NodeIdentity;
  /** Whether this node has neither log entries nor a snapshot. */
  readonly isEmpty: boolean;
  /** Initial members that are permanently lost. */
  readonly foundWithout: readonly NodeId[];
  /** Whether a restart would ask to replace a lost directory. @defaultValue false */
  readonly mayReplace?: boolean | undefined;
  readonly applied: BootstrapState;
  /** The known incarnations (startups) of each member's data directory. */
  readonly starts: IncarnationTracker;
  /** Whether an entry that is not applied yet adds this node. @defaultValue false */
  readonly isBeingAdded?: ((id: NodeId) => boolean) | undefined;
  readonly greet: Greet;
  readonly secret?: PeerProof | undefined;
  readonly guard?: Pick<MemberGuard, "isActive"> | undefined;
  /** This node's advertised `host:port`, if it accepts connections. */
  readonly address?: string | undefined;
  /** Peer addresses from the current settings, which override those in the data directory. */
  readonly addresses?: readonly GivenAddress[] | undefined;
  readonly data?: DataReports | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The part of a handshake that is about the members' data. */
export interface DataReports {
  readonly introduction: Pick<Introduction, "log" | "stateHash">;
  readonly position: Pick<Greeting, "lastLog" | "voterList">;
  /** Takes the report of a verified peer. Returns a reason if its log conflicts with this node's. */
  heard(peer: Introduction): string | undefined;
}

/** The cluster state that this node has applied. */
export interface BootstrapState extends InstanceDirectory {
  readonly hasData: boolean;
  /** The recorded feature level. */
  readonly level: number;
  isMember(id: NodeId): boolean;
  /** Returns the instance ID that a node had when it was last removed. */
  formerInstanceOf(id: NodeId): string | undefined;
}
