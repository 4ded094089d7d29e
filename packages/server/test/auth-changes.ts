import type { AuthCommand } from "@d-engine/codec";
import type { NodeAuth } from "../../node/src/kv-node/node-auth.js";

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
