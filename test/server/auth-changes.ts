import type { LogIndex } from "../../src/base/ids.ts";
import { LOCAL_IDENTITY } from "../../src/member/node/kv-node/caller.ts";
import type { NodeAuth } from "../../src/member/node/kv-node/node-auth.ts";
import type { AuthState } from "../../src/store/kv/auth/auth-state.ts";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import type { AuthCommand } from "../../src/wire/codec/kv-command.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { encodeKvWrite, withIdentity } from "../../src/wire/codec/write-marks.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

/** The fields of an auth change that a test specifies. */
export type GivenChange = Partial<Omit<AuthCommand, "kind" | "change" | "key" | "rangeEnd">> & {
  readonly key?: string;
  readonly end?: string;
};

/** Builds an auth change. Unspecified fields are empty, except for a dummy secret. */
export function authChange(change: AuthCommand["change"], given: GivenChange = {}): AuthCommand {
  const { key = "", end, ...fields } = given;
  return {
    kind: "auth",
    change,
    user: "",
    role: "",
    right: "read",
    secret: bytes("secret"),
    token: "",
    ...fields,
    key: bytes(key),
    rangeEnd: end === undefined ? undefined : bytes(end),
  };
}

/** Adds `root`, `alice` (read-write on prefix `k`) and `bob` (read-write on keys from `z`). */
export async function addUsers(auth: NodeAuth): Promise<void> {
  const team = { role: "team", key: "k", end: "l", right: "readwrite" } as const;
  const other = { role: "other", key: "z", end: "", right: "readwrite" } as const;
  for (const one of [
    authChange("addUser", { user: "root" }),
    authChange("grantRole", { user: "root", role: "root" }),
    authChange("addUser", { user: "alice" }),
    authChange("addUser", { user: "bob" }),
    authChange("addRole", team),
    authChange("addRole", other),
    authChange("grantPermission", team),
    authChange("grantPermission", other),
    authChange("grantRole", { user: "alice", role: "team" }),
    authChange("grantRole", { user: "bob", role: "other" }),
  ]) {
    await auth.change(one);
  }
}

const slab = new Slab();
export const TOKEN_KEY = new Uint8Array(32).fill(7);

/** Builds a state with authentication enabled and the user `alice`. */
export function guardedState() {
  const machine = new KvStateMachine();
  const change = (kind: AuthCommand["change"], given: GivenChange = {}): AuthState => {
    const command = withIdentity(
      slab,
      encodeKvWrite(slab, authChange(kind, given)),
      LOCAL_IDENTITY,
    );
    machine.apply((machine.lastApplied + 1) as LogIndex, command);
    return machine.auth;
  };
  change("addUser", { user: "alice" });
  change("grantRole", { user: "alice", role: "root" });
  const auth = change("enable", { secret: TOKEN_KEY });
  return { auth, change };
}
