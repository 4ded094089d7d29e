import type { AuthAdmin, ClusterAdmin } from "@d-engine/client";
import { type MemberClock, traced } from "@d-engine/client/internal";
import { isEngineError } from "@d-engine/core";
import type { DriverMetrics } from "@d-engine/server";
import { adminOver, authOver, type ControlPort } from "@d-engine/server/internal";
import { EngineHandle } from "./engine-handle.js";
import type { NodeView } from "./node-view.js";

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
  async metrics(): Promise<DriverMetrics> {
    return (await traced(this.control({ method: "metrics", args: [] }))) as DriverMetrics;
  }
}

/** See `RecipeScope.memberClocks`. */
export async function memberClocksOf(control: ControlPort): Promise<readonly MemberClock[]> {
  try {
    return (await control({ method: "memberClocks", args: [] })) as MemberClock[];
  } catch (error) {
    if (!isEngineError(error, "UNIMPLEMENTED")) throw error;
    return [];
  }
}
