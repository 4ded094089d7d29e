import { accessOf } from "../../member/node/kv-node/caller.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary, UnaryRequest } from "../../member/node/streams/served-call.ts";
import { type AuthRole, type AuthState, ROOT_ROLE } from "../../store/kv/auth/auth-state.ts";
import { stringToKey } from "../../wire/codec/key-string.ts";
import {
  AuthRoleGetRequestSchema,
  AuthRoleGetResponseSchema,
  AuthRoleListResponseSchema,
  AuthStatusResponseSchema,
  AuthUserGetRequestSchema,
  AuthUserGetResponseSchema,
  AuthUserListResponseSchema,
  Permission_Type as Type,
} from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { nameOf } from "./change-users.ts";

type Caller = UnaryRequest["caller"];
type ReadHandler = (state: AuthState, request: Uint8Array, caller: Caller) => Uint8Array;

/** Handlers that read users and roles. Users other than root see only their own. */
export function serveUserViews(etcd: EtcdNode): Readonly<Record<string, ServeUnary>> {
  const { auth } = etcd.node;
  const checkRoot = (caller: Caller): void => auth.checkRoot(caller, "see all users and roles");
  const header = () => ({ header: etcd.headerMessage() });
  const looks: Readonly<Record<string, ReadHandler>> = {
    AuthStatus: ({ enabled, revision }, _, caller) => {
      checkRoot(caller);
      const schema = AuthStatusResponseSchema;
      const authRevision = BigInt(revision);
      return toBinary(schema, create(schema, { ...header(), enabled, authRevision }));
    },
    UserList: ({ users }, _, caller) => {
      checkRoot(caller);
      const schema = AuthUserListResponseSchema;
      return toBinary(schema, create(schema, { ...header(), users: textsOf(users.keys()) }));
    },
    RoleList: ({ roles }, _, caller) => {
      checkRoot(caller);
      const schema = AuthRoleListResponseSchema;
      return toBinary(schema, create(schema, { ...header(), roles: textsOf(roles.keys()) }));
    },
    UserGet: (state, request, caller) => {
      const name = nameOf(decodeRequest(AuthUserGetRequestSchema, request).name);
      if (accessOf(state, caller)?.name !== name) checkRoot(caller);
      const user = state.users.get(name);
      if (user === undefined) throw refusal("userNotFound");
      const schema = AuthUserGetResponseSchema;
      return toBinary(schema, create(schema, { ...header(), roles: textsOf(user.roles) }));
    },
    RoleGet: (state, request, caller) => {
      const name = nameOf(decodeRequest(AuthRoleGetRequestSchema, request).role);
      const own = state.users.get(accessOf(state, caller)?.name ?? "")?.roles ?? [];
      if (!own.includes(name)) checkRoot(caller);
      const role = state.roles.get(name);
      if (role === undefined) throw refusal("roleNotFound");
      const schema = AuthRoleGetResponseSchema;
      return toBinary(schema, create(schema, { ...header(), perm: permissionsOf(role) }));
    },
  };
  const methods = Object.entries(looks).map(([name, look]): [string, ServeUnary] => [
    name,
    async (request, call) => {
      // A linearizable read, so that changes just made through another member are visible.
      await etcd.read(false, call, () => undefined);
      return { body: look(auth.state, request, call.caller) };
    },
  ]);
  return Object.fromEntries(methods);
}

/** Converts a role's permissions to etcd's format. */
export function permissionsOf({ name, permissions }: AuthRole) {
  if (name === ROOT_ROLE) return [{ permType: Type.READWRITE, rangeEnd: toLast }];
  return permissions.map(({ from, to, right }) => {
    const permission = { permType: types[right], key: stringToKey(from) };
    if (to === `${from}\u0000`) return permission;
    return { ...permission, rangeEnd: to === aboveEveryByte ? toLast : stringToKey(to) };
  });
}

const types = { read: Type.READ, write: Type.WRITE, readwrite: Type.READWRITE } as const;
/** The store's end bound for a range that extends to the last key. */
const aboveEveryByte = "\u0100";
/** etcd's `range_end` for a range that extends to the last key. */
const toLast = Uint8Array.of(0);

/** Sorts names in byte order and decodes them as UTF-8. */
export function textsOf(names: Iterable<string>): string[] {
  return [...names].sort().map((name) => Buffer.from(stringToKey(name)).toString());
}
