import { assertNever } from "../../base/invariant.ts";
import type { UsersChange } from "../../member/node/streams/user-accounts.ts";
import { type AuthRole, type AuthState, ROOT_ROLE } from "../../store/kv/auth/auth-state.ts";
import { spanRange } from "../../store/kv/prefix-range.ts";
import type { RefusalName } from "../errors.ts";

/** The user that must exist before etcd enables authentication. The root role has the same name. */
const rootUser = ROOT_ROLE;

/** How etcd would treat a change: `go` to apply it, `done` for a no-op, or an error name. */
export type Verdict = "go" | "done" | RefusalName;

/** Evaluates a change against the current users and roles. */
export function verdictOf(auth: AuthState, change: UsersChange): Verdict {
  const user = auth.users.get(change.user);
  switch (change.change) {
    case "enable":
      return auth.enabled ? "done" : enableVerdict(auth);
    case "disable":
      return auth.enabled ? "go" : "done";
    case "addUser":
      if (change.user === "") return "noUser";
      return user === undefined ? "go" : "userExists";
    case "deleteUser":
      if (auth.enabled && change.user === rootUser) return "badManagement";
      return user === undefined ? "userNotFound" : "go";
    case "setPassword":
      return user === undefined ? "userNotFound" : "go";
    case "grantRole":
      if (user === undefined) return "userNotFound";
      if (change.role !== ROOT_ROLE && !auth.roles.has(change.role)) return "roleNotFound";
      return user.roles.includes(change.role) ? "done" : "go";
    case "revokeRole":
      if (auth.enabled && change.user === rootUser && change.role === ROOT_ROLE) {
        return "badManagement";
      }
      if (user === undefined) return "userNotFound";
      return user.roles.includes(change.role) ? "go" : "roleNotGranted";
    case "addRole":
    case "deleteRole":
    case "grantPermission":
    case "revokePermission":
      return roleVerdict(auth, change, change.change);
    case "addToken":
    case "deleteToken":
      // etcd has no long-lived tokens.
      return "go";
    default:
      return assertNever(change.change);
  }
}

function enableVerdict({ users }: AuthState): Verdict {
  const root = users.get(rootUser);
  if (root === undefined) return "rootUserMissing";
  return root.roles.includes(ROOT_ROLE) ? "go" : "rootRoleMissing";
}

type RoleChange = "addRole" | "deleteRole" | "grantPermission" | "revokePermission";

function roleVerdict(auth: AuthState, change: UsersChange, kind: RoleChange): Verdict {
  if (kind === "grantPermission" && !isSpan(change)) return "badManagement";
  const role = auth.roles.get(change.role);
  if (kind === "addRole") {
    if (change.role === "") return "noRole";
    return role === undefined ? "go" : "roleExists";
  }
  if (kind === "deleteRole" && auth.enabled && change.role === ROOT_ROLE) return "badManagement";
  if (role === undefined) return "roleNotFound";
  return kind !== "revokePermission" || hasSpan(role, change) ? "go" : "permissionNotGranted";
}

function isSpan(change: UsersChange): boolean {
  const { from, to } = spanRange(change);
  return from !== "" && from < to;
}

function hasSpan({ permissions }: AuthRole, change: UsersChange): boolean {
  const { from, to } = spanRange(change);
  return permissions.some((one) => one.from === from && one.to === to);
}
