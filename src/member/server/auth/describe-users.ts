import { type AuthState, ROOT_ROLE } from "../../../store/kv/auth/auth-state.ts";
import { authRights } from "../../../wire/codec/auth-change.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import {
  create,
  type kvCommand,
  type MessageInitShape,
  auth as proto,
} from "../../../wire/proto/index.ts";
import { type Caller, identityOf } from "../../node/kv-node/caller.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import type { AuthOptions } from "../../node/kv-node/node-auth.ts";

/** Lists users and roles with a linearizable read. The result contains no secrets. */
export async function describeUsers(
  node: LocalNode,
  { caller, signal, timeoutMs }: AuthOptions,
): Promise<proto.DescribeResponse> {
  await node.read([], { consistency: "linearizable", signal, timeoutMs });
  node.auth.checkUser(caller);
  const { state } = node.auth;
  return create(proto.DescribeResponseSchema, describe(state, restrictedUser(state, caller)));
}

/** Returns the user to restrict the listing to, or `undefined` if the caller may see all users. */
function restrictedUser(state: AuthState, caller: Caller | undefined): string | undefined {
  if (!state.enabled) return undefined;
  const { user, local } = identityOf(state, caller);
  return local || state.users.get(user)?.roles.includes(ROOT_ROLE) ? undefined : user;
}

function describe(
  state: AuthState,
  user: string | undefined,
): MessageInitShape<typeof proto.DescribeResponseSchema> {
  const users = [...state.users.values()].filter(({ name }) => user === undefined || name === user);
  // Hide any `root` role that an etcd client added: it has no permissions worth listing.
  const roles = [...state.roles.values()].filter(
    ({ name }) =>
      name !== ROOT_ROLE && (user === undefined || users.some((one) => one.roles.includes(name))),
  );
  return {
    enabled: state.enabled,
    revision: BigInt(state.revision),
    users: users.sort(byName).map(({ name, password, roles: names, tokens }) => ({
      name: textOf(name),
      hasPassword: password.length > 0,
      roles: names.map(textOf),
      tokens: tokens.map(({ id }) => id),
    })),
    roles: roles.sort(byName).map(({ name, permissions }) => ({
      name: textOf(name),
      permissions: permissions.map(({ from, to, right }) => ({
        ...spanOf(from, to),
        right: authRights.indexOf(right) as kvCommand.AuthRight,
      })),
    })),
  };
}

/** Decodes a name, which the state machine stores as UTF-8 bytes. */
function textOf(name: string): string {
  return Buffer.from(stringToKey(name)).toString();
}

function spanOf(from: string, to: string): { key: Uint8Array; rangeEnd?: Uint8Array } {
  const key = stringToKey(from);
  if (to === `${from}\u0000`) return { key };
  return { key, rangeEnd: to === "\u0100" ? new Uint8Array(0) : stringToKey(to) };
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : 1;
}
