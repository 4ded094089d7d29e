import { stringToKey } from "@d-engine/codec";
import { type AuthState, ROOT_ROLE } from "@d-engine/kv";
import { create, toBinary } from "@d-engine/proto";
import { StoredRoleSchema, StoredUserSchema } from "@d-engine/proto/etcd";
import { permissionsOf, textsOf } from "../auth/read-users.js";
import { type LeafElement, leafElement } from "../bolt/pages.js";

/**
 * Yields the users in etcd's format. Passwords are omitted because etcd hashes them differently.
 */
export function* userElements({ users }: AuthState): Generator<LeafElement> {
  for (const key of [...users.keys()].sort()) {
    const [name = ""] = textsOf([key]);
    const user = create(StoredUserSchema, { name, roles: textsOf(users.get(key)!.roles) });
    yield leafElement(stringToKey(key), toBinary(StoredUserSchema, user));
  }
}

/** Always includes the root role, without which authentication could not be enabled. */
export function* roleElements({ roles, users }: AuthState): Generator<LeafElement> {
  if (roles.size + users.size === 0) return;
  for (const key of [...new Set([...roles.keys(), ROOT_ROLE])].sort()) {
    const [name = ""] = textsOf([key]);
    const keyPermission = permissionsOf(roles.get(key) ?? { name: key, permissions: [] });
    const role = create(StoredRoleSchema, { name, keyPermission });
    yield leafElement(stringToKey(key), toBinary(StoredRoleSchema, role));
  }
}
