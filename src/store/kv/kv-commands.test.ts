import { describe, expect, it } from "vitest";
import { applyNext, bytes, machineWith, put, text } from "../../../test/kv/commands.ts";
import { isEngineError } from "../../base/errors.ts";
import type {
  KvCommand,
  RangeQuery,
  TxnCommand,
  TxnOperation,
} from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../wire/codec/write-marks.ts";
import type { KvEvent } from "./history/kv-event.ts";
import { KvStateMachine } from "./kv-state-machine.ts";

const slab = new Slab();
const write = (command: KvCommand) => encodeKvWrite(slab, command);
const stamped = (command: Uint8Array, stampMs = 1) => appendStamp(slab, command, stampMs);

const putCommand = (key: string, value = "v", fields: { lease?: number; ttlMs?: number } = {}) =>
  ({
    kind: "put",
    key: bytes(key),
    value: bytes(value),
    lease: 0,
    ttlMs: 0,
    ...fields,
  }) as const;
const deleteRange = (key: string, rangeEnd?: string) =>
  ({ kind: "deleteRange", ...span(key, rangeEnd) }) as const;
const txn = (...success: TxnOperation[]): TxnCommand => ({
  kind: "txn",
  compares: [],
  success,
  failure: [],
});
const range = (key: string, rangeEnd?: string, revision = 0): RangeQuery => ({
  kind: "range",
  ...span(key, rangeEnd),
  limit: 0,
  revision,
  keysOnly: false,
  countOnly: false,
  descending: false,
});

function span(key: string, rangeEnd?: string) {
  return { key: bytes(key), rangeEnd: rangeEnd === undefined ? undefined : bytes(rangeEnd) };
}

function nested(depth: number): TxnCommand {
  return depth === 1 ? txn(putCommand("k")) : txn(nested(depth - 1));
}

function refusalOf(command: Uint8Array, machine = new KvStateMachine()): string {
  try {
    machine.validate(command);
  } catch (error) {
    expect(isEngineError(error, "INVALID_REQUEST"), String(error)).toBe(true);
    return String(error);
  }
  return "admitted";
}

describe("KvStateMachine.validate with transactions", () => {
  it.each([
    { name: "two puts of the same key", command: txn(putCommand("a"), putCommand("a")) },
    {
      name: "a put and a delete of the same key",
      command: txn(putCommand("b"), deleteRange("a", "c")),
    },
    { name: "a delete followed by a put", command: txn(deleteRange("a", ""), putCommand("b")) },
    {
      name: "a put repeated in a nested transaction",
      command: txn(putCommand("a"), txn(putCommand("a"))),
    },
    {
      name: "the same put in two nested transactions",
      command: txn(txn(putCommand("a")), txn(putCommand("a"))),
    },
    {
      name: "a nested put and a nested delete",
      command: txn(txn(putCommand("a")), txn(deleteRange("a"))),
    },
    {
      name: "a put repeated in a branch that may be taken",
      command: txn(putCommand("a"), { ...txn(), failure: [putCommand("a")] }),
    },
  ])("rejects $name, which would change a key twice in one revision", ({ command }) => {
    expect(refusalOf(write(command))).toMatch(/change the key "[ab]" twice/);
  });

  it.each([
    { name: "overlapping deletes", command: txn(deleteRange("a", "c"), deleteRange("b", "")) },
    {
      name: "a delete that ends just before a put",
      command: txn(deleteRange("a", "b"), putCommand("b")),
    },
    {
      name: "the same key in both branches",
      command: { ...txn(putCommand("a")), failure: [putCommand("a"), deleteRange("b")] },
    },
    { name: "transactions nested 8 deep", command: nested(8) },
    { name: "an empty transaction", command: txn() },
  ])("admits $name", ({ command }) => {
    expect(refusalOf(write(command))).toBe("admitted");
  });

  it("counts compares and the operations of both branches, including nested ones", () => {
    const puts = (count: number, from = 0) =>
      Array.from({ length: count }, (_, i) => putCommand(`k${from + i}`));
    const within = txn(...puts(9_972, 300), { ...txn(...puts(14, 100)), failure: puts(13, 200) });
    expect(refusalOf(write(within))).toBe("admitted");
    const more = txn(...puts(9_972, 300), { ...txn(...puts(14, 100)), failure: puts(14, 200) });
    expect(refusalOf(write(more))).toMatch(/10001 operations.*txnOperationsMax = 10000/);
    const compare = {
      ...span("a"),
      target: "version",
      result: "equal",
      number: 0,
      value: bytes(""),
    } as const;
    const compares = Array.from({ length: 10_001 }, () => compare);
    expect(refusalOf(write({ ...txn(), compares }))).toMatch(/10001 compares/);
  });

  it.each([
    { name: "a long key", command: txn(putCommand("k".repeat(4097))), says: /keyBytesMax = 4096/ },
    { name: "an empty key", command: txn(txn(putCommand(""))), says: /key is empty/ },
    {
      name: "a put with both a lease and a TTL",
      command: txn(putCommand("a", "", { lease: 1, ttlMs: 5 })),
      says: /both/,
    },
    {
      name: "a TTL without a timestamp",
      command: txn(putCommand("a", "", { ttlMs: 5 })),
      says: /stamp/,
    },
    {
      name: "an internal lease ID",
      command: putCommand("a", "", { lease: 2 ** 52 }),
      says: /not a lease id/,
    },
    { name: "revision 0", command: { kind: "compact", revision: 0 } as const, says: /revision 0/ },
  ])("rejects $name", ({ command, says }) => {
    expect(refusalOf(write(command))).toMatch(says);
  });

  it("checks the key limit for every key that a transaction may create", () => {
    const machine = new KvStateMachine({ keysMax: 1 });
    applyNext(machine, put("a", "1"));
    machine.validate(write(txn(putCommand("a"), deleteRange("b"))));
    const command = write({ ...txn(), failure: [txn(putCommand("b"))] });
    expect(() => machine.validate(command)).toThrow("keysMax = 1");
  });
});

describe("KvStateMachine.validateClient", () => {
  it.each([
    {
      name: "a stamp",
      command: stamped(put("k", "v")),
      says: /only the leader may set the timestamp/,
    },
    { name: "a time entry", command: write({ kind: "time" }), says: /kind time/ },
    { name: "an expiry", command: write({ kind: "expire", leases: [] }), says: /kind expire/ },
  ])("rejects $name, which only the leader may propose", ({ command, says }) => {
    const machine = new KvStateMachine();
    expect(() => machine.validateClient(command)).toThrow(says);
  });

  it.each([
    { command: put("k", "v"), needs: false },
    { command: put("k", "v", 5), needs: true },
    { command: write(putCommand("k", "v", { ttlMs: 5 })), needs: true },
    { command: write(putCommand("k", "v", { lease: 5 })), needs: false },
    {
      command: write({ ...txn(), failure: [txn(putCommand("k", "", { ttlMs: 5 }))] }),
      needs: true,
    },
    { command: write(txn(putCommand("k"))), needs: false },
    { command: write({ kind: "leaseKeepAlive", id: 1 }), needs: true },
    { command: write({ kind: "leaseRevoke", id: 1 }), needs: false },
  ])("reports whether a command needs a timestamp ($needs)", ({ command, needs }) => {
    const machine = new KvStateMachine();
    machine.validateClient(command);
    expect(machine.demandsOf(command).stamp).toBe(needs);
    if (needs) expect(refusalOf(command)).toMatch(/needs the leader's timestamp/);
    expect(refusalOf(stamped(command))).toBe("admitted");
  });
});

describe("KvStateMachine.apply with multi-key commands", () => {
  it("changes nothing if the last operation is rejected", () => {
    const machine = machineWith(put("a", "1"));
    const before = machine.stateHash();
    const command = txn(putCommand("b"), deleteRange("a"), txn(putCommand("c", "v", { lease: 7 })));
    const outcome = applyNext(machine, write(command));
    expect(outcome).toMatchObject({ succeeded: false, revision: 1, existed: false });
    expect(outcome.refusal?.code).toBe("LEASE_NOT_FOUND");
    expect(machine.stateHash()).toBe(before);
  });

  it("enforces a lease's key limit in a transaction", () => {
    const machine = new KvStateMachine();
    applyNext(machine, stamped(write({ kind: "leaseGrant", id: 1, ttlMs: 9, session: false })));
    for (let i = 0; i < 999; i++) applyNext(machine, write(putCommand(`k${i}`, "", { lease: 1 })));
    const last = putCommand("l", "", { lease: 1 });
    const outcome = applyNext(machine, write(txn(last, putCommand("m", "", { lease: 1 }))));
    expect(outcome.refusal?.code).toBe("INVALID_REQUEST");
    expect(applyNext(machine, write(txn(last))).refusal).toBeUndefined();
  });

  it("limits the number of keys that one command deletes", () => {
    const machine = new KvStateMachine();
    for (let i = 0; i <= 100_000; i++) applyNext(machine, put(`k${i}`, ""));
    const all = applyNext(machine, write(deleteRange("k", "")));
    expect(all.refusal).toMatchObject({ code: "INVALID_REQUEST" });
    expect(applyNext(machine, write(txn(deleteRange("k", "")))).refusal?.message).toMatch(/100000/);
    const most = applyNext(machine, write(deleteRange("k1", "")));
    expect(most.detail).toEqual({ kind: "deleted", deleted: 100_000 });
    expect(machine.keys).toBe(1);
  });

  it("truncates a transaction's range results at 1 MiB in total and sets the `more` flag", () => {
    const machine = machineWith(put("a", "x".repeat(2 ** 20)), put("b", ""));
    const { detail } = applyNext(machine, write(txn(range("a", ""), range("b"))));
    if (detail?.kind !== "txn") throw new Error("expected a transaction result");
    expect(detail.results).toMatchObject([
      { entries: [{}], count: 2, more: true },
      { entries: [], count: 1, more: true },
    ]);
  });
});

describe("KvStateMachine.apply with a put", () => {
  it.each([
    { name: "without a lease", command: put("k", "2") },
    { name: "with a different lease", command: stamped(write(putCommand("k", "2", { lease: 2 }))) },
  ])("detaches the key from its old lease when the key is written $name", ({ command }) => {
    const grant = (id: number) =>
      stamped(write({ kind: "leaseGrant", id, ttlMs: 9, session: false }));
    const bound = stamped(write(putCommand("k", "1", { lease: 1 })));
    const machine = machineWith(grant(1), grant(2), bound, command);
    applyNext(machine, write({ kind: "leaseRevoke", id: 1 }));
    expect(text(machine.get(bytes("k"))!)).toBe("2");
  });
});

describe("the history in KvStateMachine", () => {
  it("continues a truncated range at the same revision despite later writes", () => {
    const machine = machineWith(put("a", "1"), put("b", "1"), put("c", "1"));
    const first = machine.query({ ...range("a", ""), limit: 1 }, 1e6);
    expect(first).toMatchObject({ more: true, count: 3, revision: 3 });
    applyNext(machine, write(deleteRange("b")));
    applyNext(machine, put("bb", "2"));
    const rest = machine.query(range("a\0", "", 3), 1e6);
    if (rest.kind !== "range") throw new Error("expected a range result");
    expect(rest.entries.map(({ key }) => text(key))).toEqual(["b", "c"]);
  });

  it("reports COMPACTED with the oldest revision for reads, events and compactions", () => {
    const machine = machineWith(put("a", "1"), put("a", "2"), put("a", "3"));
    applyNext(machine, write({ kind: "compact", revision: 2 }));
    const says = /revision 1 is compacted, the oldest one left is 2/;
    expect(() => machine.query(range("a", undefined, 1), 1)).toThrow(says);
    expect(() => machine.events(1, undefined, () => true)).toThrow(says);
    const again = applyNext(machine, write({ kind: "compact", revision: 1 }));
    expect(again.refusal).toMatchObject({
      code: "COMPACTED",
      message: expect.stringMatching(says),
    });
    const future = applyNext(machine, write({ kind: "compact", revision: 4 }));
    expect(future.refusal?.message).toMatch(/revision 4 does not exist yet, the newest one is 3/);
  });

  it("requests compaction when it exceeds a limit, down to three quarters of that limit", () => {
    const machine = new KvStateMachine({ historyEventsMax: 8 });
    for (let i = 0; i < 8; i++) applyNext(machine, put("a", `${i}`));
    expect(machine.compactionDue()).toBeUndefined();
    applyNext(machine, put("a", "9"));
    expect(machine.compactionDue()).toBe(4);
    applyNext(machine, write({ kind: "compact", revision: 4 }));
    expect(machine.compactionDue()).toBeUndefined();
    const small = new KvStateMachine({ historyBytesMax: 1024 });
    for (let i = 0; i < 9; i++) applyNext(small, put("a", ""));
    expect(small.compactionDue()).toBe(small.revision - 4);
  });

  it("notifies listeners once per command that changes keys, with all of its events, and on restore", () => {
    const told: (readonly KvEvent[])[] = [];
    const machine = new KvStateMachine();
    let replaced = 0;
    machine.onEvents = (events) => told.push([...events]);
    machine.onReplaced = () => replaced++;
    applyNext(machine, put("a", "1"));
    applyNext(machine, write(deleteRange("b", "")));
    applyNext(machine, write(txn(putCommand("b"), deleteRange("a"))));
    const names = told.map((events) => events.map(({ revision, key }) => `${revision}${key}`));
    expect(names).toEqual([["1a"], ["2b", "2a"]]);
    const snapshot = machine.snapshot();
    const restoration = machine.restore();
    for (const record of snapshot.next(1e6)) restoration.add(record);
    expect(replaced).toBe(0);
    restoration.finish(snapshot.lastApplied);
    expect([replaced, told.length]).toEqual([1, 2]);
  });
});
