import { assertNever } from "../../../base/invariant.ts";
import type { AuthCommand, AuthRight } from "../../../wire/codec/kv-command.ts";
import { spanRange } from "../prefix-range.ts";
import type { WriteRefusal } from "../write-outcome.ts";
import {
  type AuthContents,
  type AuthPermission,
  type AuthRole,
  AuthState,
  type AuthToken,
  type AuthUser,
  ROOT_ROLE,
} from "./auth-state.ts";
import { AUTH_BOUNDS, AUTH_NAME, isEtcdName } from "./bounds.ts";

/** Applies an auth change. Returns the new state, or the reason the change is rejected. */
export function changedAuth(auth: AuthState, command: AuthCommand): AuthState | WriteRefusal {
  const problem = problemOf(command);
  if (problem !== undefined) return refuse(problem);
  const next = changed(auth, command);
  if ("code" in next || !next.enabled || hasRoot(next)) return next;
  return refuse(
    "no user with the root role could sign in: first add a user with a password or a " +
      "token, and grant it that role",
  );
}

/** Validates a change independently of the current state. */
export function problemOf(command: AuthCommand): string | undefined {
  const { change, secret } = command;
  for (const what of namesOf[change]) {
    const problem = nameProblem(what, command);
    if (problem !== undefined) return problem;
  }
  if (secret.length > AUTH_BOUNDS.secretBytesMax) {
    return `the secret has ${secret.length} bytes; the limit is ${AUTH_BOUNDS.secretBytesMax}`;
  }
  if (change !== "grantPermission" && change !== "revokePermission") return undefined;
  const { from, to } = spanRange(command);
  return from < to && (from !== "" || command.rangeEnd !== undefined)
    ? undefined
    : "a permission needs a key, or a key range that ends after its start";
}

function nameProblem(what: Named, command: AuthCommand): string | undefined {
  const name = command[what];
  if (command.etcd === true && what !== "token") {
    if (isEtcdName(name)) return undefined;
    const { nameBytesMax } = AUTH_BOUNDS;
    return `a ${what} name must have 1 to ${nameBytesMax} bytes and no control characters`;
  }
  if (AUTH_NAME.test(name)) return undefined;
  return (
    `a ${what} name must have 1 to ${AUTH_BOUNDS.nameCharsMax} letters, digits or any of ` +
    "._@- and start with a letter or a digit"
  );
}

type Named = "user" | "role" | "token";

const namesOf: Readonly<Record<AuthCommand["change"], readonly Named[]>> = {
  enable: [],
  disable: [],
  addUser: ["user"],
  deleteUser: ["user"],
  setPassword: ["user"],
  grantRole: ["user", "role"],
  revokeRole: ["user", "role"],
  addRole: ["role"],
  deleteRole: ["role"],
  grantPermission: ["role"],
  revokePermission: ["role"],
  addToken: ["user", "token"],
  deleteToken: ["user", "token"],
};

type Changed = AuthState | WriteRefusal;

function changed(auth: AuthState, command: AuthCommand): Changed {
  switch (command.change) {
    case "enable":
      return next(auth, { enabled: true, tokenKey: new Uint8Array(command.secret) });
    case "disable":
      return next(auth, { enabled: false });
    case "addUser":
      return addUser(auth, command);
    case "deleteUser":
      return onUser(auth, command, ({ name }) => next(auth, { users: without(auth.users, name) }));
    case "setPassword":
      return onUser(auth, command, (user) =>
        withUser(auth, {
          ...user,
          epoch: auth.revision + 1,
          password: new Uint8Array(command.secret),
        }),
      );
    case "grantRole":
      return onUser(auth, command, (user) => grantRole(auth, user, command.role));
    case "revokeRole":
      return onUser(auth, command, (user) => revokeRole(auth, user, command.role));
    case "addRole":
      return addRole(auth, command);
    case "deleteRole":
      return onRole(auth, command, ({ name }) => deleteRole(auth, name));
    case "grantPermission":
      return onRole(auth, command, (role) => grantPermission(auth, role, command));
    case "revokePermission":
      return onRole(auth, command, (role) => revokePermission(auth, role, command));
    case "addToken":
      return onUser(auth, command, (user) => addToken(auth, user, command));
    case "deleteToken":
      return onUser(auth, command, (user) => deleteToken(auth, user, command.token));
    default:
      return assertNever(command.change);
  }
}

function addUser(auth: AuthState, { user: name, secret }: AuthCommand): Changed {
  if (auth.users.has(name)) return refuse(`user "${name}" already exists`);
  if (auth.users.size >= AUTH_BOUNDS.usersMax) {
    return refuse(`the limit of ${auth.users.size} users has been reached`);
  }
  const epoch = auth.revision + 1;
  return withUser(auth, { name, epoch, password: new Uint8Array(secret), roles: [], tokens: [] });
}

function grantRole(auth: AuthState, user: AuthUser, role: string): Changed {
  if (role !== ROOT_ROLE && !auth.roles.has(role)) return refuse(`role "${role}" does not exist`);
  if (user.roles.includes(role)) return refuse(`user "${user.name}" already has role "${role}"`);
  if (user.roles.length >= AUTH_BOUNDS.rolesOfUserMax) {
    return refuse(`user "${user.name}" has reached the limit of ${user.roles.length} roles`);
  }
  return withUser(auth, { ...user, roles: [...user.roles, role].sort() });
}

function revokeRole(auth: AuthState, user: AuthUser, role: string): Changed {
  if (!user.roles.includes(role)) return refuse(`user "${user.name}" has no role "${role}"`);
  return withUser(auth, { ...user, roles: user.roles.filter((one) => one !== role) });
}

/**
 * The root role always grants everything, whether or not an etcd client has added it explicitly.
 */
function addRole(auth: AuthState, { role: name, etcd }: AuthCommand): Changed {
  const isThere = auth.roles.has(name) || (name === ROOT_ROLE && etcd !== true);
  if (isThere) return refuse(`role "${name}" already exists`);
  if (auth.roles.size >= AUTH_BOUNDS.rolesMax) {
    return refuse(`the limit of ${auth.roles.size} roles has been reached`);
  }
  return withRole(auth, { name, permissions: [] });
}

/** Deletes a role and revokes it from all users, so that recreating it grants nothing. */
function deleteRole(auth: AuthState, name: string): Changed {
  const users = [...auth.users].map(([userName, user]) => {
    const roles = user.roles.filter((role) => role !== name);
    return [userName, roles.length === user.roles.length ? user : { ...user, roles }] as const;
  });
  return next(auth, { users: new Map(users), roles: without(auth.roles, name) });
}

function grantPermission(auth: AuthState, role: AuthRole, command: AuthCommand): Changed {
  const others = otherPermissions(role, command);
  if (others.length >= AUTH_BOUNDS.permissionsOfRoleMax) {
    return refuse(`role "${role.name}" has reached the limit of ${others.length} permissions`);
  }
  const granted = permission(command, command.right);
  const permissions = [...others, granted].sort(comparePermissions);
  return withRole(auth, { ...role, permissions });
}

function revokePermission(auth: AuthState, role: AuthRole, command: AuthCommand): Changed {
  const permissions = otherPermissions(role, command);
  if (permissions.length === role.permissions.length) {
    return refuse(`role "${role.name}" has no permission for exactly these keys`);
  }
  return withRole(auth, { ...role, permissions });
}

function addToken(auth: AuthState, user: AuthUser, { token: id, secret }: AuthCommand): Changed {
  if (user.tokens.some((one) => one.id === id)) {
    return refuse(`user "${user.name}" already has a token "${id}"`);
  }
  if (user.tokens.length >= AUTH_BOUNDS.tokensOfUserMax) {
    return refuse(`user "${user.name}" has reached the limit of ${user.tokens.length} tokens`);
  }
  const tokens = [...user.tokens, { id, hash: new Uint8Array(secret) }].sort(compareTokens);
  return withUser(auth, { ...user, tokens });
}

function deleteToken(auth: AuthState, user: AuthUser, id: string): Changed {
  const tokens = user.tokens.filter((one) => one.id !== id);
  if (tokens.length === user.tokens.length) {
    return refuse(`user "${user.name}" has no token "${id}"`);
  }
  // Leave the user's epoch unchanged, because writes made with this token are indistinguishable
  // from the user's other writes.
  return withUser(auth, { ...user, tokens });
}

function onUser(
  auth: AuthState,
  { user: name }: AuthCommand,
  change: (user: AuthUser) => Changed,
): Changed {
  const user = auth.users.get(name);
  return user === undefined ? refuse(`user "${name}" does not exist`) : change(user);
}

function onRole(
  auth: AuthState,
  { role: name, etcd }: AuthCommand,
  change: (role: AuthRole) => Changed,
): Changed {
  if (name === ROOT_ROLE && etcd !== true) {
    return refuse("the root role may do everything and cannot be changed");
  }
  const role = auth.roles.get(name);
  return role === undefined ? refuse(`role "${name}" does not exist`) : change(role);
}

function withUser(auth: AuthState, user: AuthUser): AuthState {
  return next(auth, { users: new Map(auth.users).set(user.name, user) });
}

function withRole(auth: AuthState, role: AuthRole): AuthState {
  return next(auth, { roles: new Map(auth.roles).set(role.name, role) });
}

function next(auth: AuthState, parts: Partial<AuthContents>): AuthState {
  const { enabled, tokenKey, users, roles } = auth;
  return new AuthState({
    enabled,
    tokenKey,
    users,
    roles,
    ...parts,
    revision: auth.revision + 1,
  });
}

function without<V>(map: ReadonlyMap<string, V>, key: string): Map<string, V> {
  const rest = new Map(map);
  rest.delete(key);
  return rest;
}

/** Whether a root user can sign in, and so could turn authentication off again. */
function hasRoot({ users }: AuthState): boolean {
  for (const { roles, password, tokens } of users.values()) {
    if (roles.includes(ROOT_ROLE) && (password.length > 0 || tokens.length > 0)) return true;
  }
  return false;
}

function permission(command: AuthCommand, right: AuthRight): AuthPermission {
  return { ...spanRange(command), right };
}

function otherPermissions(role: AuthRole, command: AuthCommand): AuthPermission[] {
  const { from, to } = spanRange(command);
  return role.permissions.filter((one) => one.from !== from || one.to !== to);
}

function comparePermissions(a: AuthPermission, b: AuthPermission): number {
  if (a.from !== b.from) return a.from < b.from ? -1 : 1;
  return a.to < b.to ? -1 : a.to > b.to ? 1 : 0;
}

function compareTokens(a: AuthToken, b: AuthToken): number {
  return a.id < b.id ? -1 : 1;
}

function refuse(message: string): WriteRefusal {
  return { code: "INVALID_REQUEST", message };
}
