import { randomBytes } from "node:crypto";
import { EngineError } from "../../../base/errors.ts";
import type { AuthState } from "../../../store/kv/auth/auth-state.ts";
import { AUTH_NAME } from "../../../store/kv/auth/bounds.ts";
import { authChangeKinds, authRights } from "../../../wire/codec/auth-change.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { auth as proto } from "../../../wire/proto/index.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import type { AuthOptions } from "../../node/kv-node/node-auth.ts";
import type { UsersChange } from "../../node/streams/user-accounts.ts";
import type { Attempts } from "./attempts.ts";
import { hashPassword } from "./password.ts";
import { newLongLivedToken } from "./token.ts";

/** The result of a change to users or roles. */
export interface UsersChanged {
  /** The revision of the latest auth change applied on this node. */
  readonly revision: number;
  /** The new token, if the change created one; otherwise empty. */
  readonly token: string;
}

/** Changes users or roles. Passwords and tokens are hashed before they reach the log. */
export async function changeUsers(
  node: LocalNode,
  attempts: Attempts,
  request: proto.ChangeRequest,
  options: AuthOptions,
): Promise<UsersChanged> {
  const change = changeOf(request.change, node.auth.state);
  return await makeChange(node, attempts, { change, password: request.password }, options);
}

/** Like `changeUsers`, for a change that is already decoded. */
export async function makeChange(
  node: LocalNode,
  attempts: Attempts,
  { change, password }: { readonly change: UsersChange; readonly password: string },
  options: AuthOptions,
): Promise<UsersChanged> {
  // Authenticate the caller before the expensive password hash.
  node.auth.checkUser(options.caller);
  const { secret, token } = await secretOf(change, password, attempts);
  const { revision } = await node.auth.change({ ...change, secret }, options);
  return { revision, token };
}

function changeOf(change: proto.ChangeRequest["change"], state: AuthState): UsersChange {
  const kind = authChangeKinds[change?.kind ?? 0];
  const right = authRights[change?.right ?? 0];
  if (change === undefined || kind === undefined || right === undefined) {
    const message = "the request contains no auth change that this version supports";
    throw new EngineError("INVALID_REQUEST", message);
  }
  const [user, role] = [keyToString(change.user), keyToString(change.role)];
  return {
    ...{ kind: "auth", change: kind, user, role, token: keyToString(change.token), right },
    ...{ key: change.key, rangeEnd: change.rangeEnd },
    ...(hasEtcdName(state, user, role) && { etcd: true }),
  };
}

/**
 * Lets other clients keep using names that etcd clients created under etcd's looser naming rules.
 */
function hasEtcdName({ users, roles }: AuthState, user: string, role: string): boolean {
  const isNamed = (name: string, known: ReadonlyMap<string, unknown>): boolean =>
    !AUTH_NAME.test(name) && known.has(name);
  return isNamed(user, users) || isNamed(role, roles);
}

async function secretOf(
  { change, user, token: id, etcd = false }: UsersChange,
  password: string,
  attempts: Attempts,
): Promise<{ readonly secret: Uint8Array; readonly token: string }> {
  switch (change) {
    case "enable":
      return { secret: randomBytes(32), token: "" };
    case "addUser":
    case "setPassword": {
      if (password === "" && (change === "addUser" || etcd)) return { secret: nothing, token: "" };
      return { secret: await attempts.inTurn(() => hashPassword(password)), token: "" };
    }
    case "addToken": {
      const { token, hash } = newLongLivedToken(user, id);
      return { secret: hash, token };
    }
    default:
      return { secret: nothing, token: "" };
  }
}

const nothing = new Uint8Array(0);
