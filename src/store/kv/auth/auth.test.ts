import { describe, expect, it } from "vitest";
import {
  applyAs,
  change,
  guardedMachine,
  identityOf,
  kvWrite,
  local,
} from "../../../../test/kv/auth-commands.ts";
import { applyNext, bytes, cas, del, put } from "../../../../test/kv/commands.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import type { Compare, KvCommand, TxnOperation } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { withSession } from "../../../wire/codec/write-marks.ts";
import { KvStateMachine } from "../kv-state-machine.ts";
import { KvBackupTransform } from "../snapshot/restore-backup.ts";

const slab = new Slab();
const putCommand = (key: string, lease = 0): TxnOperation & KvCommand => ({
  kind: "put",
  key: bytes(key),
  value: bytes("v"),
  lease,
  ttlMs: 0,
});
const span = (key: string, end?: string) => ({
  key: bytes(key),
  rangeEnd: end === undefined ? undefined : bytes(end),
});
const deleteRange = (key: string, end?: string) =>
  ({ kind: "deleteRange", ...span(key, end) }) as const;
const range = (key: string, end?: string): TxnOperation => ({
  kind: "range",
  ...span(key, end),
  limit: 0,
  revision: 0,
  keysOnly: false,
  countOnly: false,
  descending: false,
});
const compare = (key: string, end?: string): Compare => ({
  ...span(key, end),
  target: "version",
  result: "equal",
  number: 0,
  value: bytes(""),
});
const txn = (parts: { compares?: Compare[]; success?: TxnOperation[]; failure?: TxnOperation[] }) =>
  ({ kind: "txn", compares: [], success: [], failure: [], ...parts }) as const;

function codeOf(outcome: { refusal?: { code: string } }): string | undefined {
  return outcome.refusal?.code;
}

function recordsOf(machine: KvStateMachine): SnapshotRecord[] {
  const snapshot = machine.snapshot();
  const records: SnapshotRecord[] = [];
  for (let next = snapshot.next(100); next.length > 0; next = snapshot.next(100)) {
    records.push(...next);
  }
  return records;
}

function restored(records: readonly SnapshotRecord[], lastApplied: number): KvStateMachine {
  const machine = new KvStateMachine();
  const restoration = machine.restore();
  for (const record of records) restoration.add(record);
  restoration.finish(lastApplied as LogIndex);
  return machine;
}

describe("a store with authentication enabled", () => {
  it("rejects anonymous commands, except the leader's own maintenance commands", () => {
    const machine = guardedMachine();
    const before = machine.stateHash();
    expect(applyNext(machine, put("b", "1"))).toMatchObject({
      succeeded: false,
      refusal: { code: "UNAUTHENTICATED" },
    });
    expect(machine.stateHash()).toBe(before);
    expect(codeOf(applyNext(machine, kvWrite({ kind: "time" })))).toBeUndefined();
    expect(codeOf(applyNext(machine, kvWrite({ kind: "expire", leases: [] })))).toBeUndefined();
  });

  it("lets root and the embedding program do everything", () => {
    const machine = guardedMachine();
    for (const who of ["root", local]) {
      expect(codeOf(applyAs(machine, who, put("z", "1")))).toBeUndefined();
      expect(codeOf(applyAs(machine, who, kvWrite(deleteRange("", ""))))).toBeUndefined();
    }
    expect(codeOf(applyAs(machine, local, change("disable")))).toBeUndefined();
    expect(codeOf(applyNext(machine, put("z", "1")))).toBeUndefined();
  });

  it.each<{ name: string; command: Uint8Array; allowed: boolean }>([
    { name: "a put", command: put("b", "1"), allowed: true },
    { name: "a put of a read-only key", command: put("a", "1"), allowed: false },
    { name: "a put past the permitted range", command: put("d", "1"), allowed: false },
    { name: "a delete", command: del("cc"), allowed: true },
    { name: "a delete outside the permitted range", command: del("e"), allowed: false },
    {
      name: "a swap of a readable and writable key",
      command: cas("b", undefined, "1"),
      allowed: true,
    },
    { name: "a swap of an unreadable key", command: cas("c", undefined, "1"), allowed: false },
    { name: "a swap of a read-only key", command: cas("a", undefined, "1"), allowed: false },
    { name: "a range", command: kvWrite(deleteRange("b", "d")), allowed: true },
    {
      name: "a range that extends past the permission",
      command: kvWrite(deleteRange("b", "d\u0000")),
      allowed: false,
    },
    { name: "an open-ended range", command: kvWrite(deleteRange("b", "")), allowed: false },
    {
      name: "a transaction that spans several permissions",
      command: kvWrite(
        txn({ compares: [compare("a", "c")], success: [putCommand("x")], failure: [range("x")] }),
      ),
      allowed: true,
    },
    {
      name: "a compare of an unreadable key",
      command: kvWrite(txn({ compares: [compare("c")], success: [putCommand("b")] })),
      allowed: false,
    },
    {
      name: "a put in the branch that is not taken",
      command: kvWrite(txn({ success: [putCommand("b")], failure: [putCommand("e")] })),
      allowed: false,
    },
    {
      name: "a read in a nested transaction",
      command: kvWrite(txn({ success: [txn({ failure: [range("b", "d")] })] })),
      allowed: false,
    },
    { name: "compaction", command: kvWrite({ kind: "compact", revision: 1 }), allowed: false },
    { name: "a role change", command: change("addRole", { role: "r" }), allowed: false },
    {
      name: "a change of its own password",
      command: change("setPassword", { user: "alice" }),
      allowed: true,
    },
    {
      name: "another's password",
      command: change("setPassword", { user: "root" }),
      allowed: false,
    },
    { name: "disabling authentication", command: change("disable"), allowed: false },
  ])("allows or denies a restricted user: $name", ({ command, allowed }) => {
    const machine = guardedMachine();
    applyAs(machine, "root", put("a", "0"));
    const before = machine.stateHash();
    const outcome = applyAs(machine, "alice", command);
    expect(codeOf(outcome)).toBe(allowed ? undefined : "PERMISSION_DENIED");
    if (!allowed) expect(machine.stateHash()).toBe(before);
  });

  it("names the user, the denied keys and the fix in the error", () => {
    const machine = guardedMachine();
    const { refusal } = applyAs(machine, "alice", kvWrite(deleteRange("e\u0001", "f")));
    expect(refusal?.message).toBe(
      'user "alice" may not write keys from "e\\x01" up to "f": grant this right to one of its roles ' +
        "(d-engine role grant-permission)",
    );
  });

  it("rejects an admitted command if its permission, user or password changes before it is applied", () => {
    const machine = guardedMachine();
    const identity = identityOf(machine, "alice");
    applyAs(machine, "root", change("revokeRole", { user: "alice", role: "team" }));
    expect(codeOf(applyAs(machine, identity, put("b", "1")))).toBe("PERMISSION_DENIED");
    applyAs(machine, "root", change("grantRole", { user: "alice", role: "team" }));
    expect(codeOf(applyAs(machine, identity, put("b", "1")))).toBeUndefined();
    applyAs(machine, "root", change("setPassword", { user: "alice" }));
    expect(codeOf(applyAs(machine, identity, put("b", "1")))).toBe("UNAUTHENTICATED");
    const second = identityOf(machine, "alice");
    applyAs(machine, "root", change("deleteUser", { user: "alice" }));
    applyAs(machine, "root", change("addUser", { user: "alice" }));
    expect(codeOf(applyAs(machine, second, put("b", "1")))).toBe("UNAUTHENTICATED");
  });

  it("denies use of a lease to a user who may not write every key attached to it", () => {
    const machine = guardedMachine();
    applyAs(machine, "root", kvWrite({ kind: "leaseGrant", id: 7, ttlMs: 9_000, session: false }));
    expect(codeOf(applyAs(machine, "alice", kvWrite(putCommand("b", 7))))).toBeUndefined();
    expect(
      codeOf(applyAs(machine, "alice", kvWrite({ kind: "leaseKeepAlive", id: 7 }))),
    ).toBeUndefined();
    applyAs(machine, "root", kvWrite(putCommand("e", 7)));
    for (const command of [
      putCommand("b", 7),
      { kind: "leaseKeepAlive", id: 7 },
      { kind: "leaseRevoke", id: 7 },
    ] as const) {
      expect(codeOf(applyAs(machine, "alice", kvWrite(command)))).toBe("PERMISSION_DENIED");
    }
    expect(
      codeOf(applyAs(machine, "root", kvWrite({ kind: "leaseRevoke", id: 7 }))),
    ).toBeUndefined();
  });

  it("returns a session's results only to its owner", () => {
    const machine = guardedMachine();
    const grant = kvWrite({ kind: "leaseGrant", id: 7, ttlMs: 9_000, session: true });
    applyAs(machine, "alice", grant);
    const marked = withSession(slab, put("x", "1"), { id: 7, sequence: 1, acknowledged: 0 });
    expect(codeOf(applyAs(machine, "root", marked))).toBe("SESSION_EXPIRED");
    const first = applyAs(machine, "alice", marked);
    expect(first.succeeded).toBe(true);
    // The write was applied, so a retry must not report that it had no effect.
    applyAs(machine, "root", change("revokeRole", { user: "alice", role: "team" }));
    expect(applyAs(machine, "alice", marked)).toEqual(first);
    const again = restored(recordsOf(machine), machine.lastApplied);
    expect(codeOf(applyAs(again, "root", marked))).toBe("SESSION_EXPIRED");
    expect(applyAs(again, "alice", marked)).toEqual(first);
  });
});

describe("user and role management", () => {
  it("requires a root user who can sign in, both to enable authentication and while it is on", () => {
    const machine = new KvStateMachine();
    expect(codeOf(applyNext(machine, change("enable")))).toBe("INVALID_REQUEST");
    applyNext(machine, change("addUser", { user: "admin", secret: bytes("") }));
    applyNext(machine, change("grantRole", { user: "admin", role: "root" }));
    expect(codeOf(applyNext(machine, change("enable")))).toBe("INVALID_REQUEST");
    applyNext(machine, change("addToken", { user: "admin", token: "t" }));
    expect(codeOf(applyNext(machine, change("enable")))).toBeUndefined();
    for (const last of [
      change("deleteUser", { user: "admin" }),
      change("revokeRole", { user: "admin", role: "root" }),
      change("deleteToken", { user: "admin", token: "t" }),
    ]) {
      expect(applyAs(machine, "admin", last).refusal?.message).toContain("root role");
    }
  });

  it.each([
    { name: "a duplicate user", command: change("addUser", { user: "alice" }) },
    { name: "an unknown user", command: change("setPassword", { user: "bob" }) },
    { name: "a duplicate role", command: change("addRole", { role: "team" }) },
    { name: "a second root role", command: change("addRole", { role: "root" }) },
    {
      name: "a permission for the root role",
      command: change("grantPermission", { role: "root", key: "a" }),
    },
    {
      name: "an unknown role",
      command: change("grantRole", { user: "alice", role: "r" }),
    },
    {
      name: "granting a role twice",
      command: change("grantRole", { user: "alice", role: "team" }),
    },
    {
      name: "revoking an unknown permission",
      command: change("revokePermission", { role: "team", key: "a" }),
    },
    {
      name: "an empty range",
      command: change("grantPermission", { role: "team", key: "b", end: "a" }),
    },
    { name: "an empty key", command: change("grantPermission", { role: "team" }) },
    { name: "a name with a space", command: change("addUser", { user: "a b" }) },
    { name: "an empty name", command: change("addUser") },
    {
      name: "an unknown token",
      command: change("deleteToken", { user: "alice", token: "t" }),
    },
    {
      name: "an oversized secret",
      command: change("setPassword", { user: "alice", secret: new Uint8Array(257) }),
    },
  ])("rejects $name and changes nothing", ({ command }) => {
    const machine = guardedMachine();
    const before = machine.stateHash();
    expect(codeOf(applyAs(machine, "root", command))).toBe("INVALID_REQUEST");
    expect(machine.stateHash()).toBe(before);
  });

  it("replaces an existing permission for the same keys, and revokes a deleted role from its users", () => {
    const machine = guardedMachine();
    applyAs(
      machine,
      "root",
      change("grantPermission", { role: "team", key: "a", end: "c", right: "write" }),
    );
    expect(machine.auth.roles.get("team")?.permissions).toHaveLength(3);
    expect(codeOf(applyAs(machine, "alice", put("a", "1")))).toBeUndefined();
    applyAs(machine, "root", change("deleteRole", { role: "team" }));
    applyAs(machine, "root", change("addRole", { role: "team" }));
    expect(machine.auth.users.get("alice")?.roles).toEqual([]);
  });

  it("notifies the listener of a change without advancing the revision", () => {
    const machine = guardedMachine();
    let told = 0;
    machine.onAuthChanged = () => told++;
    const { revision } = machine;
    applyAs(machine, "root", change("addRole", { role: "r" }));
    applyAs(machine, "root", change("addRole", { role: "r" }));
    expect(told).toBe(1);
    expect(machine.revision).toBe(revision);
  });

  it("rejects auth changes and user identities that a client embeds in a raw command", () => {
    const machine = guardedMachine();
    const refused = expect.objectContaining({ code: "INVALID_REQUEST" });
    expect(() => machine.validateClient(change("addRole", { role: "r" }))).toThrow(refused);
    const forged = Uint8Array.of(...put("a", "1"), 0xba, 0x06, 2, 0x18, 1);
    expect(() => machine.validateClient(forged)).toThrow(refused);
    expect(() => machine.validate(change("addUser", { user: "a b" }))).toThrow(refused);
  });
});

describe("user and role management under etcd's rules", () => {
  const etcd = true;

  it("allows arbitrary names", () => {
    const machine = new KvStateMachine();
    const user = "system:node/a b";
    expect(codeOf(applyNext(machine, change("addUser", { user })))).toBe("INVALID_REQUEST");
    const command = change("addUser", { user, etcd });
    expect(codeOf(applyNext(machine, command))).toBeUndefined();
    expect(restored(recordsOf(machine), 1).auth.users.has(user)).toBe(true);
    for (const bad of ["", "a\nb", "a".repeat(129)]) {
      const refused = applyNext(machine, change("addUser", { user: bad, etcd }));
      expect(codeOf(refused)).toBe("INVALID_REQUEST");
    }
  });

  it("treats root as an ordinary role, except that it grants full access even if it was never added", () => {
    const machine = guardedMachine();
    const asRoot = (command: Uint8Array) => codeOf(applyAs(machine, "root", command));
    expect(asRoot(change("addRole", { role: "root" }))).toBe("INVALID_REQUEST");
    expect(asRoot(change("addRole", { role: "root", etcd }))).toBeUndefined();
    expect(asRoot(change("addRole", { role: "root", etcd }))).toBe("INVALID_REQUEST");
    expect(asRoot(change("grantPermission", { role: "root", key: "a", etcd }))).toBeUndefined();
    expect(restored(recordsOf(machine), 1).auth.roles.has("root")).toBe(true);
    // Deleting the role would leave no root user.
    expect(asRoot(change("deleteRole", { role: "root", etcd }))).toBe("INVALID_REQUEST");
    expect(asRoot(put("a", "1"))).toBeUndefined();
  });
});

describe("users and roles in a snapshot", () => {
  function used(): KvStateMachine {
    const machine = guardedMachine();
    applyAs(machine, "root", change("addToken", { user: "alice", token: "ci" }));
    applyAs(machine, "root", change("grantPermission", { role: "team", key: "k", end: "" }));
    return machine;
  }

  it("are restored as they were when the snapshot was taken", () => {
    const machine = used();
    const snapshot = machine.snapshot();
    const hash = machine.stateHash();
    const records = recordsOf(machine);
    applyAs(machine, "root", change("deleteRole", { role: "team" }));
    expect(machine.stateHash()).not.toBe(hash);
    const frozen: SnapshotRecord[] = [];
    for (let next = snapshot.next(1); next.length > 0; next = snapshot.next(1))
      frozen.push(...next);
    expect(frozen).toEqual(records);
    const again = restored(records, machine.lastApplied - 1);
    expect(again.stateHash()).toBe(hash);
    expect(codeOf(applyAs(again, "alice", put("kk", "1")))).toBe("PERMISSION_DENIED");
    expect(codeOf(applyAs(again, "alice", put("b", "1")))).toBeUndefined();
  });

  it("are included in a restored backup", () => {
    const machine = used();
    const transform = new KvBackupTransform();
    const records = recordsOf(machine).flatMap((record) => transform.next(record) ?? []);
    const again = restored(records, 1);
    expect(again.auth.users).toEqual(machine.auth.users);
    expect(codeOf(applyNext(again, put("b", "1")))).toBe("UNAUTHENTICATED");
  });

  const stateRecord = { key: Uint8Array.of(0x33), value: Uint8Array.of(0x08, 5) };
  const userRecord = (name: string, ...value: number[]) => ({
    key: Uint8Array.of(0x34, ...bytes(name)),
    value: Uint8Array.from(value),
  });
  const end = { key: Uint8Array.of(0x3f), value: new Uint8Array(0) };
  it.each([
    { name: "users without an auth state record", records: [userRecord("a", 0x08, 1)] },
    {
      name: "an auth state at revision 0",
      records: [{ ...stateRecord, value: new Uint8Array(0) }],
    },
    { name: "a user with a future epoch", records: [stateRecord, userRecord("a", 0x08, 6)] },
    {
      name: "a duplicate user",
      records: [stateRecord, userRecord("a", 0x08, 1), userRecord("a", 0x08, 1)],
    },
    {
      name: "a missing role",
      records: [stateRecord, userRecord("a", 0x08, 1, 0x1a, 1, 0x72), end],
    },
    { name: "an invalid name", records: [stateRecord, userRecord("\n", 0x08, 1)] },
    {
      name: "unsorted roles",
      records: [stateRecord, userRecord("a", 0x08, 1, 0x1a, 1, 0x72, 0x1a, 1, 0x71)],
    },
  ])("cause DATA_CORRUPTION if they are corrupt: $name", ({ records }) => {
    const first = recordsOf(new KvStateMachine())[0]!;
    const corrupt = expect.objectContaining({ code: "DATA_CORRUPTION" });
    expect(() => restored([first, ...records], 1)).toThrow(corrupt);
  });
});
