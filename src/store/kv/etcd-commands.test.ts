import { describe, expect, it } from "vitest";
import { applyNext, bytes, machineWith, put, text } from "../../../test/kv/commands.ts";
import type {
  KvCommand,
  RangeQuery,
  RangeResult,
  TxnCommand,
  TxnOperation,
} from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { KvStateMachine } from "./kv-state-machine.ts";

const slab = new Slab();
const write = (command: KvCommand) => encodeKvWrite(slab, command);
const begin = write({ kind: "begin" });

const keepingValue = (key: string) =>
  ({ kind: "put", key: bytes(key), value: bytes(""), ttlMs: 0, keepValue: true }) as const;

const putOf = (key: string) =>
  ({ kind: "put", key: bytes(key), value: bytes("1"), ttlMs: 0 }) as const;

const all = (revision = 0): RangeQuery => ({
  kind: "range",
  ...{ key: bytes("\0"), rangeEnd: bytes(""), limit: 0, revision },
  ...{ keysOnly: false, countOnly: false, descending: false },
});

const txn = (...success: TxnOperation[]) =>
  write({ kind: "txn", compares: [], success, failure: [] });

describe("a store initialized at revision 1, as in etcd", () => {
  it("gives the first write revision 2", () => {
    const machine = machineWith(begin, put("a", "1"));
    expect(machine.revision).toBe(2);
    expect(machine.query(all(1), 1e6)).toMatchObject({ entries: [], revision: 1 });
  });

  it("emits no event for initialization and misses none after it", () => {
    const machine = new KvStateMachine();
    const told: number[] = [];
    machine.onEvents = ({ revision }) => told.push(revision);
    let compactions = 0;
    machine.onCompacted = () => compactions++;
    for (const command of [begin, put("a", "1")]) applyNext(machine, command);
    const seen: number[] = [];
    machine.events(1, undefined, ({ revision }) => seen.push(revision) > 0);
    expect({ told, seen, compactions }).toEqual({ told: [2], seen: [2], compactions: 0 });
  });

  it("ignores initialization once a key has been written", () => {
    const machine = machineWith(put("a", "1"), put("a", "2"), begin);
    expect(machine.revision).toBe(2);
  });
});

describe("a put that keeps its key's value", () => {
  it("advances the key's version and revision", () => {
    const machine = machineWith(put("a", "old"), write(keepingValue("a")));
    const found = machine.query(all(), 1e6);
    if (found.kind !== "range") throw new Error("expected a range result");
    const { entries } = found;
    expect(entries).toMatchObject([{ createRevision: 1, modRevision: 2, version: 2 }]);
    expect(text(entries[0]!.value)).toBe("old");
  });

  it("does not create a missing key", () => {
    const outcome = applyNext(new KvStateMachine(), write(keepingValue("a")));
    expect(outcome.refusal).toMatchObject({
      code: "KEY_NOT_FOUND",
      message: /value could be kept/,
    });
  });

  it("is rejected if it also has a value", () => {
    const both = write({ ...keepingValue("a"), value: bytes("new") });
    expect(() => new KvStateMachine().validate(both)).toThrow(/both keep the key's value/);
  });
});

describe("a range at a past revision in a transaction", () => {
  it("reads the past state regardless of the transaction's changes", () => {
    const machine = machineWith(put("a", "1"), put("b", "2"));
    const { detail } = applyNext(machine, txn({ ...all(), kind: "deleteRange" }, all(1), all()));
    if (detail?.kind !== "txn") throw new Error("expected a transaction result");
    expect(detail.results).toMatchObject([
      { deleted: 2 },
      { count: 1, revision: 1 },
      { count: 0, revision: 3 },
    ]);
  });

  it.each([
    { name: "compacted", revision: 1, code: "COMPACTED" },
    { name: "in the future", revision: 4, code: "INVALID_REQUEST" },
  ])(
    "causes the whole transaction to be rejected if the revision is $name",
    ({ revision, code }) => {
      const machine = machineWith(put("a", "1"), put("b", "2"), put("c", "3"));
      applyNext(machine, write({ kind: "compact", revision: 2 }));
      const outcome = applyNext(machine, txn({ ...all(), kind: "deleteRange" }, all(revision)));
      expect(outcome.refusal?.code).toBe(code);
      expect(machine.keys).toBe(3);
    },
  );
});

describe("a lease with an ID chosen by an etcd client", () => {
  const alias = -7n;
  const grant = write({ kind: "leaseGrant", id: 0, alias, ttlMs: 5_000, session: false });
  const bound = write({ ...putOf("a"), leaseAlias: alias });
  const revoke = write({ kind: "leaseRevoke", id: 0, alias });

  it("maps its alias to a native lease ID and back", () => {
    const machine = machineWith(grant, bound);
    const { entries } = machine.query(all(), 1e6) as RangeResult;
    const { lease } = entries[0]!;
    expect(lease).toBe(2 ** 52 - 1);
    expect(machine.leaseNames.aliasOf(lease)).toBe(alias);
    expect(machine.leaseNames.idOf(0, alias)).toBe(lease);
    expect(applyNext(machine, grant).refusal?.code).toBe("LEASE_EXISTS");
  });

  it("keeps its alias after it ends, until its events are compacted", () => {
    const machine = machineWith(grant, bound, revoke, put("b", "1"));
    const { leaseNames } = machine;
    expect(applyNext(machine, revoke).refusal?.code).toBe("LEASE_NOT_FOUND");
    applyNext(machine, write({ kind: "compact", revision: 2 }));
    expect(leaseNames.aliasOf(2 ** 52 - 1)).toBe(alias);
    applyNext(machine, write({ kind: "compact", revision: 3 }));
    expect([leaseNames.aliasOf(2 ** 52 - 1), leaseNames.hasNoAliases]).toEqual([
      2n ** 52n - 1n,
      true,
    ]);
  });

  it.each([
    {
      name: "an invalid alias",
      command: { ...putOf("a"), leaseAlias: 7n },
      says: /invalid lease alias 7/,
    },
    {
      name: "both an ID and an alias",
      command: { ...putOf("a"), lease: 3, leaseAlias: alias },
      says: /not by/,
    },
    {
      name: "both an alias and keepLease",
      command: { ...putOf("a"), keepLease: true, leaseAlias: alias },
      says: /not both/,
    },
  ])("cannot be used by a put with $name", ({ command, says }) => {
    expect(() => new KvStateMachine().validate(write(command))).toThrow(says);
  });
});

it("enforces a lease's custom key limit", () => {
  const grant = { kind: "leaseGrant", id: 1, ttlMs: 9, session: false } as const;
  const machine = machineWith(write({ ...grant, keysMax: 1 }), write({ ...putOf("a"), lease: 1 }));
  const { refusal } = applyNext(machine, write({ ...putOf("b"), lease: 1 }));
  expect(refusal?.message).toMatch(/would exceed 1;/);
  expect(() => machine.validate(write({ ...grant, keysMax: 100_001 }))).toThrow(
    /from 1 to 100000 keys/,
  );
});

describe("an unlimited transaction", () => {
  const nested = (depth: number, ...innermost: TxnOperation[]): TxnCommand => ({
    ...{ kind: "txn", compares: [], failure: [] },
    success: depth === 1 ? innermost : [nested(depth - 1, ...innermost)],
  });
  const validate = (command: TxnCommand) => () => new KvStateMachine().validate(write(command));

  it("may be nested deeper than others", () => {
    expect(validate(nested(9))).toThrow(/nested deeper than 8/);
    expect(validate({ ...nested(129), unlimited: true })).not.toThrow();
  });

  it("cannot make its checks more costly by putting many operations deep inside", () => {
    const puts = Array.from({ length: 1_000 }, (_, at) => putOf(`${at}`));
    expect(validate({ ...nested(70, ...puts), unlimited: true })).not.toThrow();
    expect(validate({ ...nested(100, ...puts), unlimited: true })).toThrow(
      /add up to more than 80000/,
    );
  });
});
