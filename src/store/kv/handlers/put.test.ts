import { describe, expect, it } from "vitest";
import { applyNext, bytes, machineWith, put, scanned } from "../../../../test/kv/commands.ts";
import type { KvCommand, TxnCommand } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { KvStateMachine } from "../kv-state-machine.ts";

const slab = new Slab();
const write = (command: KvCommand) => encodeKvWrite(slab, command);
const at = (stampMs: number, command: Uint8Array) => appendStamp(slab, command, stampMs);
const grant = write({ kind: "leaseGrant", id: 7, ttlMs: 500, session: false });

function keeping(key: string, value: string) {
  const parts = { key: bytes(key), value: bytes(value), ttlMs: 0 };
  return { kind: "put", ...parts, keepLease: true } as const;
}

const txn = (...success: TxnCommand["success"]): TxnCommand => {
  return { kind: "txn", compares: [], success, failure: [] };
};

describe("a put that keeps its key's lease", () => {
  it.each([
    { how: "alone", command: keeping("k", "2") },
    { how: "in a transaction", command: txn(keeping("k", "2")) },
  ])("preserves the remaining TTL ($how)", ({ command }) => {
    const machine = machineWith(at(1_000, put("k", "1", 300)));
    expect(applyNext(machine, at(1_200, write(command)))).toMatchObject({
      succeeded: true,
      revision: 2,
      existed: true,
    });
    expect(scanned(machine)).toEqual(["k=2"]);
    expect(machine.nextDeadlineMs).toBe(1_300);
    const due = machine.expiredAt(1_300);
    expect(due?.leases).toHaveLength(1);
    applyNext(machine, at(1_300, write(due!)));
    expect(scanned(machine)).toEqual([]);
  });

  it("keeps the key attached to a shared lease", () => {
    const lease = { ...keeping("k", "1"), keepLease: false, lease: 7 };
    const machine = machineWith(at(1, grant), write(lease), write(keeping("k", "2")));
    applyNext(machine, write({ kind: "leaseRevoke", id: 7 }));
    expect(scanned(machine)).toEqual([]);
  });

  it("leaves a key that has no lease without an expiry", () => {
    const machine = machineWith(put("k", "1"), write(keeping("k", "2")));
    expect([scanned(machine), machine.leaseCount]).toEqual([["k=2"], 0]);
  });

  it.each([
    { how: "alone", command: keeping("gone", "2") },
    { how: "in a transaction", command: txn(keeping("k", "2"), txn(keeping("gone", "2"))) },
  ])("fails for a missing key and changes nothing ($how)", ({ command }) => {
    const machine = machineWith(put("k", "1"));
    const before = machine.stateHash();
    const { succeeded, refusal } = applyNext(machine, write(command));
    expect([succeeded, refusal]).toEqual([
      false,
      { code: "KEY_NOT_FOUND", message: expect.stringContaining('no key "gone"') },
    ]);
    expect(machine.stateHash()).toBe(before);
  });

  it("can increment a counter that has a TTL without resetting the TTL", () => {
    const machine = new KvStateMachine();
    const target = { target: "version", result: "greater", number: 0 } as const;
    const count: TxnCommand = {
      kind: "txn",
      compares: [{ ...target, key: bytes("k"), rangeEnd: undefined, value: bytes("") }],
      success: [keeping("k", "")],
      failure: [{ ...keeping("k", ""), keepLease: false, ttlMs: 100 }],
    };
    for (const nowMs of [10, 50, 90]) applyNext(machine, at(nowMs, write(count)));
    expect([machine.revision, machine.nextDeadlineMs]).toEqual([3, 110]);
  });

  it.each([{ lease: 7 }, { ttlMs: 5 }])(
    "is rejected if it also sets a lease or TTL: %j",
    (other) => {
      const command = at(1, write({ ...keeping("k", "1"), ...other }));
      expect(() => new KvStateMachine().validate(command)).toThrow(/both keep the key's lease/);
    },
  );

  it("is admitted even when the store has reached its key limit", () => {
    const machine = new KvStateMachine({ keysMax: 1 });
    applyNext(machine, put("k", "1"));
    machine.validate(write(keeping("other", "1")));
    expect(() => machine.validate(put("other", "1"))).toThrow("keysMax = 1");
  });
});
