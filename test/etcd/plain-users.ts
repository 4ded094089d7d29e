import { EngineError } from "../../src/base/errors.ts";
import type { Caller } from "../../src/member/node/kv-node/caller.ts";
import type { KvNode } from "../../src/member/node/kv-node/kv-node.ts";
import type { UserAccounts } from "../../src/member/node/streams/user-accounts.ts";
import type { AuthState } from "../../src/store/kv/auth/auth-state.ts";
import { keyToString } from "../../src/wire/codec/key-string.ts";

type Node = Pick<KvNode, "auth">;

/** Fake accounts that store passwords in plain text, so that tests do not wait for hashing. */
export function plainUsers({ auth }: Node): UserAccounts {
  return {
    change: async (change, password, options) => {
      // Use a new key each time, which invalidates earlier tokens.
      const key = `${auth.state.revision}`;
      const secret = Buffer.from(change.change === "enable" ? key : password);
      await auth.change({ ...change, secret }, options);
    },
    logIn: async ({ user: name, password }) => {
      const { enabled, users } = auth.state;
      if (!enabled) return "";
      const user = users.get(keyToString(Buffer.from(name)));
      const isRight = password !== "" && Buffer.from(user?.password ?? "").toString() === password;
      if (user === undefined || !isRight) throw new EngineError("UNAUTHENTICATED", "wrong");
      return JSON.stringify([user.name, user.epoch, keyOf(auth.state)]);
    },
  };
}

/** Returns the caller that a fake token identifies. */
export function callerOf(token: string): Caller {
  const [user, epoch, key] = JSON.parse(token) as [string, number, string];
  return {
    identityIn: (auth) => {
      if (keyOf(auth) !== key)
        throw new EngineError("UNAUTHENTICATED", "the token key has changed");
      return { user, epoch, local: false };
    },
  };
}

function keyOf({ tokenKey }: AuthState): string {
  return Buffer.from(tokenKey).toString();
}
