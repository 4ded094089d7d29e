import { EngineError } from "../../base/errors.ts";
import {
  type AuthRole,
  AuthState,
  type AuthUser,
  ROOT_ROLE,
} from "../../store/kv/auth/auth-state.ts";
import { spanRange } from "../../store/kv/prefix-range.ts";
import { StoredRoleSchema, StoredUserSchema } from "../../wire/proto/etcd.ts";
import { nameOf, rightOf } from "../auth/change-users.ts";
import { type BoltEntry, type BoltReader, corrupt } from "../bolt/bolt-reader.ts";
import { spanOf } from "../kv/spans.ts";
import { LOGINS_BUCKET, readLoginsBucket } from "../snapshot/logins-bucket.ts";
import { decodeRecord } from "./etcd-buckets.ts";

/**
 * Reads the users and roles with their passwords, and whether authentication is on.
 *
 * @throws EngineError `INVALID_REQUEST` for a file in which d-engine 0.3.0 or older has saved users
 */
export function readEtcdLogins(reader: BoltReader): AuthState {
  const settings = [...reader.entries("auth")];
  // etcd fills that bucket when it starts on a file. It keeps ours, but without updating it.
  if (settings.length === 0 && reader.bucketNames.includes(LOGINS_BUCKET)) {
    return readLoginsBucket(reader);
  }
  const auth = readEtcdUsers(reader, true);
  if (settings.length === 0 && auth.users.size > 0) {
    throw new EngineError(
      "INVALID_REQUEST",
      `the file has ${auth.users.size} users but no passwords, which d-engine saves since 0.4.0; ` +
        'run "d-engine etcd import --without-passwords --from FILE", which leaves authentication ' +
        "off until you set passwords and enable it",
    );
  }
  const enabled = settings.some(({ key, value }) => `${key}` === "authEnabled" && value[0] === 1);
  if (enabled && auth.users.size === 0) throw corrupt("has authentication on, but no users");
  return new AuthState({ ...auth, enabled });
}

/** Reads the users and roles from etcd's own buckets, and leaves authentication off. */
export function readEtcdUsers(reader: BoltReader, withPasswords = false): AuthState {
  const roles = Array.from(reader.entries("authRoles"), readRole);
  const known = new Set([ROOT_ROLE, ...roles.map(({ name }) => name)]);
  const users = Array.from(reader.entries("authUsers"), (entry, at) => {
    const user = readUser(entry, at + 1, withPasswords);
    return { ...user, roles: user.roles.filter((role) => known.has(role)) };
  });
  return new AuthState({
    revision: roles.length + users.length,
    users: new Map(users.map((user) => [user.name, user])),
    roles: new Map(roles.map((role) => [role.name, role])),
  });
}

function readUser({ key, value }: BoltEntry, epoch: number, withPassword: boolean): AuthUser {
  const { name, roles, password: hash, options } = decodeRecord(StoredUserSchema, value, "user");
  if (!key.equals(Buffer.from(name))) throw corrupt("has a damaged user");
  // etcd can keep a hash for a user that it never lets log in with a password.
  const password = Uint8Array.from(withPassword && !options?.noPassword ? hash : []);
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
