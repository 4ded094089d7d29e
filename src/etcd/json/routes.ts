import { posix } from "node:path";
import {
  Auth,
  Cluster,
  Election,
  KV,
  Lease,
  Lock,
  Maintenance,
  Watch,
} from "../../wire/proto/etcd.ts";
import type { DescMethod } from "../../wire/proto/index.ts";

/** Routes, relative to `/v3` (or `/v3beta` for older clients). */
export const ROUTES: Readonly<Record<string, DescMethod>> = {
  "/kv/range": KV.method.range,
  "/kv/put": KV.method.put,
  "/kv/deleterange": KV.method.deleteRange,
  "/kv/txn": KV.method.txn,
  "/kv/compaction": KV.method.compact,
  "/watch": Watch.method.watch,
  "/lease/grant": Lease.method.leaseGrant,
  "/lease/revoke": Lease.method.leaseRevoke,
  "/kv/lease/revoke": Lease.method.leaseRevoke,
  "/lease/keepalive": Lease.method.leaseKeepAlive,
  "/lease/timetolive": Lease.method.leaseTimeToLive,
  "/kv/lease/timetolive": Lease.method.leaseTimeToLive,
  "/lease/leases": Lease.method.leaseLeases,
  "/kv/lease/leases": Lease.method.leaseLeases,
  "/auth/enable": Auth.method.authEnable,
  "/auth/disable": Auth.method.authDisable,
  "/auth/status": Auth.method.authStatus,
  "/auth/authenticate": Auth.method.authenticate,
  "/auth/user/add": Auth.method.userAdd,
  "/auth/user/get": Auth.method.userGet,
  "/auth/user/list": Auth.method.userList,
  "/auth/user/delete": Auth.method.userDelete,
  "/auth/user/changepw": Auth.method.userChangePassword,
  "/auth/user/grant": Auth.method.userGrantRole,
  "/auth/user/revoke": Auth.method.userRevokeRole,
  "/auth/role/add": Auth.method.roleAdd,
  "/auth/role/get": Auth.method.roleGet,
  "/auth/role/list": Auth.method.roleList,
  "/auth/role/delete": Auth.method.roleDelete,
  "/auth/role/grant": Auth.method.roleGrantPermission,
  "/auth/role/revoke": Auth.method.roleRevokePermission,
  "/lock/lock": Lock.method.lock,
  "/lock/unlock": Lock.method.unlock,
  "/election/campaign": Election.method.campaign,
  "/election/proclaim": Election.method.proclaim,
  "/election/leader": Election.method.leader,
  "/election/observe": Election.method.observe,
  "/election/resign": Election.method.resign,
  "/cluster/member/add": Cluster.method.memberAdd,
  "/cluster/member/remove": Cluster.method.memberRemove,
  "/cluster/member/update": Cluster.method.memberUpdate,
  "/cluster/member/promote": Cluster.method.memberPromote,
  "/cluster/member/list": Cluster.method.memberList,
  "/maintenance/alarm": Maintenance.method.alarm,
  "/maintenance/defragment": Maintenance.method.defragment,
  // etcd serves `Hash` here. Released versions serve `HashKV`, whose response has the same fields and more.
  "/maintenance/hash": Maintenance.method.hashKV,
  "/maintenance/hashkv": Maintenance.method.hashKV,
  "/maintenance/snapshot": Maintenance.method.snapshot,
  "/maintenance/transfer-leadership": Maintenance.method.moveLeader,
  "/maintenance/status": Maintenance.method.status,
};

const prefix = /^\/v3(?:beta)?(?=\/)/;

/** Whether the path belongs to the gateway, even if it has no route. */
export function isGatewayPath(path: string): boolean {
  return prefix.test(path);
}

/** Whether the path is a route of etcd whose method d-engine does not have. */
export function isUnimplemented(path: string): boolean {
  return relativePath(path) === "/maintenance/downgrade";
}

/** Returns the gRPC method for an HTTP path. */
export function routeOf(path: string): DescMethod | undefined {
  const rest = relativePath(path);
  return Object.hasOwn(ROUTES, rest) ? ROUTES[rest] : undefined;
}

/**
 * Returns the path without empty and dot segments. etcd redirects to it, which clients rely on if
 * their endpoint ends with a slash.
 */
export function canonicalPath(path: string): string {
  if (path === "/v3") return "/v3/";
  return path.startsWith("/") ? posix.normalize(path) : path;
}

function relativePath(path: string): string {
  if (!isGatewayPath(path)) return "";
  const decoded = (_: string, hex: string): string => String.fromCharCode(Number.parseInt(hex, 16));
  return path.replace(prefix, "").replace(/%([0-9a-f]{2})/gi, decoded);
}
