import type { AuthAdmin } from "../client/api/admin/auth-admin.ts";
import type { ClusterAdmin } from "../client/api/admin/cluster-admin.ts";
import { checkNoOptions } from "../client/api/arguments/no-options.ts";
import type { MemberClock } from "../client/api/member-clocks.ts";
import { traced } from "../client/api/traced.ts";
import type { DriverMetrics } from "../member/node/driver/metrics/metrics.ts";
import type { ControlPort } from "../member/server/control/control-calls.ts";
import { adminOver, authOver } from "../member/server/control/control-client.ts";
import { EngineHandle } from "./engine-handle.ts";
import type { NodeView } from "./node-view.ts";

export interface DistantNode extends NodeView {
  readonly control: ControlPort;
  readonly address: string | undefined;
  readonly adminAddress: string | undefined;
}

/** The handle of an engine that may run in another thread or process. */
export abstract class EngineProxy extends EngineHandle {
  /** Manages the cluster: its members, its leader, and backups. See `EmbeddedEngine.admin`. */
  readonly admin: ClusterAdmin;
  /** Manages users and roles, with full access. See `EmbeddedEngine.auth`. */
  readonly auth: AuthAdmin;
  /** Runs admin, auth and metrics calls where the node is. @internal */
  readonly control: ControlPort;
  readonly #node: DistantNode;

  protected constructor(node: DistantNode) {
    super(node);
    this.#node = node;
    this.control = node.control;
    this.admin = adminOver(node.control);
    this.auth = authOver(node.control);
  }

  /** The `host:port` that the node listens on, or `undefined` if it is not listening. */
  get address(): string | undefined {
    return this.#node.address;
  }

  /** The `host:port` of the admin HTTP port, or `undefined` if `adminListen` is not set. */
  get adminAddress(): string | undefined {
    return this.#node.adminAddress;
  }

  /** Fetches the node's counters since it last started, and its current queue lengths. */
  async metrics(...extra: []): Promise<DriverMetrics> {
    checkNoOptions("metrics", extra);
    return (await traced(this.control({ method: "metrics", args: [] }))) as DriverMetrics;
  }
}

/** See `RecipeScope.memberClocks`. */
export async function memberClocksOf(control: ControlPort): Promise<readonly MemberClock[]> {
  return (await control({ method: "memberClocks", args: [] })) as MemberClock[];
}
