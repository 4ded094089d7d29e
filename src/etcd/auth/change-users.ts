import { isEngineError } from "../../base/errors.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import type { UsersChange } from "../../member/node/streams/user-accounts.ts";
import { keyToString } from "../../wire/codec/key-string.ts";
import {
  AuthRoleAddRequestSchema,
  AuthRoleDeleteRequestSchema,
  AuthRoleGrantPermissionRequestSchema,
  AuthRoleRevokePermissionRequestSchema,
  AuthUserAddRequestSchema,
  AuthUserChangePasswordRequestSchema,
  AuthUserDeleteRequestSchema,
  AuthUserGrantRoleRequestSchema,
  AuthUserRevokeRoleRequestSchema,
  type Permission,
  Permission_Type as Type,
} from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { spanOf } from "../kv/spans.ts";
import { atLeader } from "../leader/at-leader.ts";
import { type Verdict, verdictOf } from "./verdicts.ts";

interface Wanted extends Partial<Omit<UsersChange, "kind" | "change" | "etcd">> {
  readonly password?: string;
}

/** Decodes the change that a request asks for. */
type Read = (request: Uint8Array) => Wanted;

/**
 * The change that each method makes. etcd's names are strings; the store keeps their UTF-8 bytes.
 */
const changes: Readonly<Record<string, readonly [UsersChange["change"], Read]>> = {
  AuthEnable: ["enable", () => ({})],
  AuthDisable: ["disable", () => ({})],
  UserAdd: [
    "addUser",
    (bytes) => {
      const { name, password, options } = decodeRequest(AuthUserAddRequestSchema, bytes);
      return { user: nameOf(name), password: options?.noPassword === true ? "" : password };
    },
  ],
  UserDelete: [
    "deleteUser",
    (bytes) => ({ user: nameOf(decodeRequest(AuthUserDeleteRequestSchema, bytes).name) }),
  ],
  UserChangePassword: [
    "setPassword",
    (bytes) => {
      const { name, password } = decodeRequest(AuthUserChangePasswordRequestSchema, bytes);
      return { user: nameOf(name), password };
    },
  ],
  UserGrantRole: [
    "grantRole",
    (bytes) => {
      const { user, role } = decodeRequest(AuthUserGrantRoleRequestSchema, bytes);
      return { user: nameOf(user), role: nameOf(role) };
    },
  ],
  UserRevokeRole: [
    "revokeRole",
    (bytes) => {
      const { name, role } = decodeRequest(AuthUserRevokeRoleRequestSchema, bytes);
      return { user: nameOf(name), role: nameOf(role) };
    },
  ],
  RoleAdd: [
    "addRole",
    (bytes) => ({ role: nameOf(decodeRequest(AuthRoleAddRequestSchema, bytes).name) }),
  ],
  RoleDelete: [
    "deleteRole",
    (bytes) => ({ role: nameOf(decodeRequest(AuthRoleDeleteRequestSchema, bytes).role) }),
  ],
  RoleGrantPermission: [
    "grantPermission",
    (bytes) => {
      const { name, perm } = decodeRequest(AuthRoleGrantPermissionRequestSchema, bytes);
      if (perm === undefined) throw refusal("permissionNotGiven");
      return { role: nameOf(name), ...spanOf(perm), right: rightOf(perm) };
    },
  ],
  RoleRevokePermission: [
    "revokePermission",
    (bytes) => {
      const request = decodeRequest(AuthRoleRevokePermissionRequestSchema, bytes);
      return { role: nameOf(request.role), ...spanOf(request) };
    },
  ],
};

/** @throws StatusError for an unknown permission type */
export function rightOf({ permType }: Pick<Permission, "permType">): UsersChange["right"] {
  const right = rights[permType];
  if (right === undefined) throw refusal("badManagement");
  return right;
}

const rights: Readonly<Record<number, UsersChange["right"]>> = {
  [Type.READ]: "read",
  [Type.WRITE]: "write",
  [Type.READWRITE]: "readwrite",
};

/** Handlers for the methods that change users and roles. They require the root role. */
export function serveUserChanges(etcd: EtcdNode): Readonly<Record<string, ServeUnary>> {
  const methods = Object.entries(changes).map(([name, [kind, read]]): [string, ServeUnary] => {
    return [name, atLeader(etcd, serveChange(etcd, kind, read), "hidden")];
  });
  return Object.fromEntries(methods);
}

function serveChange(etcd: EtcdNode, kind: UsersChange["change"], read: Read): ServeUnary {
  return async (bytes, { caller, headers, signal, timeoutMs }) => {
    const { node, setup } = etcd;
    await etcd.begun({ caller, headers });
    node.auth.checkRoot(caller, "change users and roles");
    const { password = "", ...wanted } = read(bytes);
    const change: UsersChange = { ...nothing, ...wanted, change: kind };
    const verdict = (): Verdict => verdictOf(node.auth.state, change);
    if (shouldApply(verdict())) {
      const changing = setup.users.change(change, password, { caller, signal, timeoutMs });
      await changing.catch((error: unknown) => {
        // A concurrent change won. Return the error that etcd would give in the new state.
        if (!isEngineError(error, "INVALID_REQUEST") || shouldApply(verdict())) throw error;
      });
    }
    return { body: etcd.done(node.store.revision) };
  };
}

/** Returns false if the change is a no-op. @throws StatusError if the change is rejected */
function shouldApply(verdict: Verdict): boolean {
  if (verdict === "go" || verdict === "done") return verdict === "go";
  throw refusal(verdict);
}

const nothing: Omit<UsersChange, "change"> = {
  ...{ kind: "auth", user: "", role: "", token: "", right: "read", etcd: true },
  ...{ key: new Uint8Array(0), rangeEnd: undefined },
};

export function nameOf(text: string): string {
  return keyToString(Buffer.from(text));
}
