import type { AuthAdmin } from "../../../client/api/admin/auth-admin.ts";
import type { ClusterAdmin } from "../../../client/api/admin/cluster-admin.ts";
import type { LeaderInfo, MembershipSnapshot } from "../../../client/api/client-types.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";

/*
 * An engine's `admin`, `auth` and `metrics` are called from other threads and processes by name.
 * The engine runs the very same objects as for its own program, so all callers get the same checks,
 * forwarding and errors.
 */

/** A call of `admin.NAME`, `auth.NAME` or one of the engine's own methods. */
export interface ControlRequest {
  readonly method: ControlMethod;
  /** The arguments, without the `signal` option. */
  readonly args: readonly unknown[];
}

/** Sends a request to the engine, wherever it runs. */
export type ControlPort = (request: ControlRequest, signal?: AbortSignal) => Promise<unknown>;

type Effect = "read" | "write";
type Methods<Api> = Record<Exclude<keyof Api & string, "close" | "downloadSnapshot">, Effect>;

export const ADMIN_METHODS: Methods<ClusterAdmin> = {
  members: "read",
  status: "read",
  addMember: "write",
  removeMember: "write",
  replaceMember: "write",
  promoteMember: "write",
  transferLeadership: "write",
  verify: "read",
  backUp: "write",
  space: "read",
  compact: "write",
  listKeys: "read",
  describeKey: "read",
  saveSnapshot: "read",
};

export const AUTH_METHODS: Methods<AuthAdmin> = {
  describe: "read",
  enable: "write",
  disable: "write",
  addUser: "write",
  deleteUser: "write",
  setPassword: "write",
  grantRole: "write",
  revokeRole: "write",
  addRole: "write",
  deleteRole: "write",
  grantPermission: "write",
  revokePermission: "write",
  createToken: "write",
  deleteToken: "write",
};

export type ControlMethod =
  | `admin.${keyof typeof ADMIN_METHODS}`
  | `auth.${keyof typeof AUTH_METHODS}`
  | "metrics"
  | "status"
  | "memberClocks"
  | "backUpBeforeExit"
  | "handOver"
  | "openDownload"
  | "readDownload"
  | "closeDownload";

const effects = new Map<string, Effect>([
  ...Object.entries(ADMIN_METHODS).map(([name, effect]) => [`admin.${name}`, effect] as const),
  ...Object.entries(AUTH_METHODS).map(([name, effect]) => [`auth.${name}`, effect] as const),
]);

/** Whether a method of `admin` or `auth` reads or writes; `undefined` for any other method. */
export function effectOf(method: string): Effect | undefined {
  return effects.get(method);
}

/** The argument of `handOver`: what the caller would do as the host. */
export type HostDuty = "listen" | "backups";

/** The result of the `status` method. It crosses processes of different versions, so only add fields. */
export interface EngineStatus {
  readonly identity: Pick<NodeIdentity, "nodeId" | "clusterId">;
  readonly leader: LeaderInfo | undefined;
  /** Whether the node is a learner that the cluster needs as a voter. */
  readonly awaitsVote?: boolean;
  /** The reason why the node does not take part in its cluster, if there is one. */
  readonly waitsFor?: string | undefined;
  readonly membership: MembershipSnapshot;
  readonly address: string | undefined;
  readonly adminAddress: string | undefined;
  /** The limits in force, by the names of their settings. */
  readonly limits: Readonly<Record<string, number>>;
  /** Hashes of the settings that the host was given, by name. */
  readonly settings: Readonly<Record<string, string>>;
  /** Whether scheduled backups are on. */
  readonly hasBackups: boolean;
  /** Whether the host reads renewal files (rule: standby-renewals). */
  readonly readsRenewalFiles: boolean;
  /** Whether the host keeps `lock/alone` up to date. */
  readonly marksAlone: boolean;
}

/** Returns the options object at the end of `args`, if there is one. */
export function optionsOf(args: readonly unknown[]): Record<string, unknown> | undefined {
  const last = args.at(-1);
  const isObject = typeof last === "object" && last !== null && !Array.isArray(last);
  return isObject && !(last instanceof Uint8Array) ? (last as Record<string, unknown>) : undefined;
}
