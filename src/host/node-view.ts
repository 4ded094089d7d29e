import type { ChangeSource } from "../client/api/changes.ts";
import type { LeaderInfo, MembershipSnapshot } from "../client/api/client-types.ts";
import type { NodeState } from "../member/node/driver/lifecycle.ts";
import type { EngineStatus } from "../member/server/control/control-calls.ts";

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
