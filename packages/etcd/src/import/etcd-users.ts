import { type AuthRole, AuthState, type AuthUser, ROOT_ROLE, spanRange } from "@d-engine/kv";
import { fromBinary } from "@d-engine/proto";
import { StoredRoleSchema, StoredUserSchema } from "@d-engine/proto/etcd";
import { nameOf, rightOf } from "../auth/change-users.js";
import type { BoltReader } from "../bolt/bolt-reader.js";
import { spanOf } from "../kv/spans.js";

/**
 * Reads the users and roles from an etcd database file. etcd hashes passwords differently, so users
 * are imported without passwords and authentication stays off until they are set.
 */
export function readEtcdUsers(reader: BoltReader): AuthState {
  const roles = Array.from(reader.entries("authRoles"), ({ value }) => readRole(value));
  const known = new Set([ROOT_ROLE, ...roles.map(({ name }) => name)]);
  const users = Array.from(reader.entries("authUsers"), ({ value }, at) => {
    const user = readUser(value, at + 1);
    return { ...user, roles: user.roles.filter((role) => known.has(role)) };
  });
  return new AuthState({
    revision: roles.length + users.length,
    users: new Map(users.map((user) => [user.name, user])),
    roles: new Map(roles.map((role) => [role.name, role])),
  });
}

function readUser(bytes: Uint8Array, epoch: number): AuthUser {
  const { name, roles } = fromBinary(StoredUserSchema, bytes);
  const password = new Uint8Array(0);
  return { name: nameOf(name), epoch, password, roles: roles.map(nameOf).sort(), tokens: [] };
}

function readRole(bytes: Uint8Array): AuthRole {
  const { name, keyPermission } = fromBinary(StoredRoleSchema, bytes);
  // The root role may do everything and has no permission list.
  if (name === ROOT_ROLE) return { name, permissions: [] };
  const permissions = keyPermission
    .map((permission) => ({ ...spanRange(spanOf(permission)), right: rightOf(permission) }))
    .filter(({ from, to }) => from < to)
    .sort((a, b) => (a.from === b.from ? order(a.to, b.to) : order(a.from, b.from)));
  return { name: nameOf(name), permissions };
}

function order(a: string, b: string): number {
  return a < b ? -1 : 1;
}
