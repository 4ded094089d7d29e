import { type AuthRole, AuthState, type AuthUser, ROOT_ROLE, spanRange } from "@d-engine/kv";
import { StoredRoleSchema, StoredUserSchema } from "@d-engine/proto/etcd";
import { nameOf, rightOf } from "../auth/change-users.js";
import { type BoltEntry, type BoltReader, corrupt } from "../bolt/bolt-reader.js";
import { spanOf } from "../kv/spans.js";
import { decodeRecord } from "./etcd-buckets.js";

/**
 * Reads the users and roles from an etcd database file. etcd hashes passwords differently, so users
 * are imported without passwords and authentication stays off until they are set.
 */
export function readEtcdUsers(reader: BoltReader): AuthState {
  const roles = Array.from(reader.entries("authRoles"), readRole);
  const known = new Set([ROOT_ROLE, ...roles.map(({ name }) => name)]);
  const users = Array.from(reader.entries("authUsers"), (entry, at) => {
    const user = readUser(entry, at + 1);
    return { ...user, roles: user.roles.filter((role) => known.has(role)) };
  });
  return new AuthState({
    revision: roles.length + users.length,
    users: new Map(users.map((user) => [user.name, user])),
    roles: new Map(roles.map((role) => [role.name, role])),
  });
}

function readUser({ key, value }: BoltEntry, epoch: number): AuthUser {
  const { name, roles } = decodeRecord(StoredUserSchema, value, "user");
  if (!key.equals(Buffer.from(name))) throw corrupt("has a damaged user");
  const password = new Uint8Array(0);
  return { name: nameOf(name), epoch, password, roles: roles.map(nameOf).sort(), tokens: [] };
}

function readRole({ key, value }: BoltEntry): AuthRole {
  const { name, keyPermission } = decodeRecord(StoredRoleSchema, value, "role");
  if (!key.equals(Buffer.from(name))) throw corrupt("has a damaged role");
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
