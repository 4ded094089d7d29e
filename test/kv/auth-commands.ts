import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import type { WriteOutcome } from "../../src/store/kv/write-outcome.ts";
import type { AuthCommand, Identity, KvCommand } from "../../src/wire/codec/kv-command.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { encodeKvWrite, withIdentity } from "../../src/wire/codec/write-marks.ts";
import { applyNext, bytes } from "./commands.ts";

const slab = new Slab();

/** The identity of the embedding program. */
export const local: Identity = { user: "", epoch: 0, local: true };

/** Encodes an auth change. Omitted fields are empty. */
export function change(
  kind: AuthCommand["change"],
  { key, end, ...fields }: Partial<Omit<AuthCommand, "key">> & { key?: string; end?: string } = {},
): Uint8Array {
  return kvWrite({
    kind: "auth",
    change: kind,
    user: "",
    role: "",
    right: "read",
    secret: bytes("secret"),
    token: "",
    ...fields,
    key: bytes(key ?? ""),
    rangeEnd: end === undefined ? undefined : bytes(end),
  });
}

export function kvWrite(command: KvCommand): Uint8Array {
  return encodeKvWrite(slab, command);
}

/** Applies a command as a user (with its current epoch) or as a given identity. */
export function applyAs(
  machine: KvStateMachine,
  who: string | Identity,
  command: Uint8Array,
): WriteOutcome {
  const identity = typeof who === "string" ? identityOf(machine, who) : who;
  return applyNext(machine, withIdentity(slab, command, identity));
}

export function identityOf(machine: KvStateMachine, user: string): Identity {
  return { user, epoch: machine.auth.users.get(user)?.epoch ?? 0, local: false };
}

/**
 * Builds a machine with authentication enabled and two users: `root`, and `alice`, whose role
 * `team` may read `a` to `c`, write `b` to `d`, and read and write `x`.
 */
export function guardedMachine(): KvStateMachine {
  const machine = new KvStateMachine();
  for (const command of [
    change("addUser", { user: "root" }),
    change("grantRole", { user: "root", role: "root" }),
    change("addUser", { user: "alice" }),
    change("addRole", { role: "team" }),
    change("grantRole", { user: "alice", role: "team" }),
    change("grantPermission", { role: "team", key: "a", end: "c" }),
    change("grantPermission", { role: "team", key: "b", end: "d", right: "write" }),
    change("grantPermission", { role: "team", key: "x", right: "readwrite" }),
    change("enable"),
  ]) {
    const { refusal } = applyNext(machine, command);
    if (refusal !== undefined) throw new Error(refusal.message);
  }
  return machine;
}
