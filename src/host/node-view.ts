import type { LeaderInfo, MembershipSnapshot } from "@d-engine/client";
import type { ChangeSource } from "@d-engine/client/internal";
import type { NodeState } from "@d-engine/server";
import type { EngineStatus } from "@d-engine/server/internal";

export type Readiness = Pick<EngineStatus, "leader" | "awaitsVote" | "waitsFor">;

/** A node as its engine handle sees it, whether it runs here, in a thread or in the host. */
export interface NodeView {
  readonly identity: EngineStatus["identity"];
  readonly state: NodeState;
  readonly closed: Promise<Error | undefined>;
  /** The error that stopped the node. It is set before the sources below end. */
  readonly failure: Error | undefined;
  readonly leader: ChangeSource<LeaderInfo | undefined>;
  readonly membership: ChangeSource<MembershipSnapshot>;
  /** Returns the source for one call of `waitReady`. */
  readiness(): ChangeSource<Readiness>;
}
