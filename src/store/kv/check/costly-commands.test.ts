import { describe, expect, it } from "vitest";
import { applyNext, bytes, put } from "../../../../test/kv/commands.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { APPLY_AGAIN } from "../../../raft/ports/state-machine.ts";
import type { Compare, KvCommand, TxnCommand } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import type { Access } from "../auth/access.ts";
import { KvStateMachine } from "../kv-state-machine.ts";

const encoded = (command: KvCommand): Uint8Array => encodeKvWrite(new Slab(), command);
const txn = (parts: Partial<TxnCommand>): Uint8Array =>
  encoded({ kind: "txn", compares: [], success: [], failure: [], ...parts });
const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

const span = { key: bytes("k"), rangeEnd: bytes("l") };
const compare: Compare = {
  ...span,
  target: "version",
  result: "equal",
  number: 1,
  value: bytes(""),
};
const putOf = (at: number, lease = 0) =>
  ({ kind: "put", key: bytes(`k${at}`), value: bytes("v"), lease, ttlMs: 0 }) as const;

/** Applies a command and returns its outcome and the number of steps it took. */
function applyInParts(machine: KvStateMachine, command: Uint8Array) {
  machine.appliesInParts = true;
  const index = (machine.lastApplied + 1) as LogIndex;
  for (let parts = 1; ; parts++) {
    const outcome = machine.apply(index, command);
    if ((outcome as unknown) !== APPLY_AGAIN) return { parts, outcome };
  }
}

describe("a command that exceeds the decoding limits", () => {
  it.each([
    ["compares", txn({ compares: times(10_500, () => compare) }), "at least 10001 compares"],
    ["operations", txn({ success: times(10_500, putOf) }), "at least 10001 operations"],
    ["merged fields", Buffer.concat(times(600, () => put("k", "v"))), "more than 1024 fields"],
  ])(
    "is rejected early if it has too many %s, but is still applied if it is already in the log",
    (_, command, message) => {
      const machine = new KvStateMachine();
      expect(() => machine.validateClient(command)).toThrow(message);
      expect(() => machine.validate(command)).toThrow(message);
      expect(applyNext(machine, command).refusal).toBeUndefined();
    },
  );
});

describe("the largest allowed transaction", () => {
  it("is admitted", () => {
    const command = txn({ compares: times(10_000, () => compare), success: times(10_000, putOf) });
    expect(() => new KvStateMachine().validate(command)).not.toThrow();
  });

  it("may scan the store only a limited number of times", () => {
    const machine = new KvStateMachine();
    applyNext(machine, txn({ success: times(5_000, putOf) }));
    applyNext(machine, put("other", "v"));
    const flags = { limit: 1, keysOnly: true, countOnly: false, descending: false };
    const past = { kind: "range", ...span, ...flags, revision: 1 } as const;
    const scans = (count: number) => [
      txn({ compares: times(count, () => compare) }),
      txn({
        failure: [{ kind: "txn", compares: [], success: times(count, () => past), failure: [] }],
      }),
    ];
    for (const command of scans(2_500)) machine.validate(command);
    for (const command of scans(2_600)) {
      expect(() => machine.validate(command)).toThrow("more than 12800000 keys and events");
    }
  });

  it("checks a lease's keys once, however many puts use the lease", () => {
    const machine = new KvStateMachine();
    applyNext(machine, encoded({ kind: "leaseGrant", id: 7, ttlMs: 60_000, session: false }));
    const command = txn({ success: times(100, (at) => putOf(at, 7)) });
    applyNext(machine, command);
    let checks = 0;
    const access: Access = {
      name: "app",
      root: false,
      mayRead: () => true,
      mayWrite: () => ++checks > 0,
    };
    machine.admitClient(command, access);
    expect(checks).toBe(200);
  });

  it("compares ranges incrementally without missing a key", () => {
    const machine = new KvStateMachine();
    applyNext(machine, txn({ success: times(5_000, putOf) }));
    const command = txn({ compares: times(8, () => compare) });
    const { parts, outcome } = applyInParts(machine, command);
    expect(parts).toBeGreaterThanOrEqual(9);
    expect(outcome.succeeded).toBe(true);
    applyInParts(machine, put("k999", "the last key, at version 2"));
    expect(applyInParts(machine, command).outcome.succeeded).toBe(false);
  });

  it("evaluates many compares of single keys incrementally", () => {
    const machine = new KvStateMachine();
    applyNext(machine, put("k", "v"));
    const compares = times(2_560, () => ({ ...compare, rangeEnd: undefined }));
    const holding = applyInParts(machine, txn({ compares }));
    expect(holding).toMatchObject({ parts: 10, outcome: { succeeded: true } });
    compares.at(-1)!.number = 2;
    expect(applyInParts(machine, txn({ compares })).outcome.succeeded).toBe(false);
  });

  it("evaluates each count-only range at a past revision in a separate step", () => {
    const machine = new KvStateMachine();
    for (const key of ["k1", "k2"]) applyNext(machine, put(key, "v"));
    const flags = { limit: 0, keysOnly: false, countOnly: true, descending: false };
    const success = times(5, () => ({ kind: "range", ...span, ...flags, revision: 1 }) as const);
    expect(applyInParts(machine, txn({ success })).parts).toBe(5);
  });
});
