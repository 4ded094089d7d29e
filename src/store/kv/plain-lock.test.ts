import * as fc from "fast-check";
import { expect, it, onTestFinished, vi } from "vitest";
import { guardedMachine } from "../../../test/kv/auth-commands.ts";
import { applyNext, bytes, del, put } from "../../../test/kv/commands.ts";
import { seenRecord } from "../../../test/kv/seen.ts";
import { repeats } from "../../../tools/checks/thorough.ts";
import { encodeEnqueue } from "../../wire/codec/enqueue-encoder.ts";
import type { KvCommand } from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite, withSession } from "../../wire/codec/write-marks.ts";
import { KvStateMachine } from "./kv-state-machine.ts";
import { PlainLock } from "./plain-lock.ts";
import { MemoryQuota } from "./room/memory-quota.ts";

const slab = new Slab();
const stamped = (command: KvCommand) => appendStamp(slab, encodeKvWrite(slab, command), 1);
const queue = fc.constantFrom("_coordination/lock/a/", "b/", `${"long".repeat(40)}/`);
const key = fc.tuple(queue, fc.nat(2)).map(([prefix, id]) => prefix + id);
/** Lease 1 is a session, 2 takes two keys, and the others do not exist. */
const lease = fc.constantFrom(1, 1, 1, 2, 2, 2, 3, 0, 2 ** 52);
const locking = fc.oneof(
  fc.record({ unless: key, key, lease, queue }).map((entry) => encodeEnqueue(slab, entry)),
  key.map(del),
);
const mark = fc.record({ id: lease, sequence: fc.nat(6), acknowledged: fc.nat(2) });
const marked = fc.tuple(locking, mark).map(([command, one]) => withSession(slab, command, one));
const damaged = fc
  .tuple(fc.oneof(locking, marked), fc.nat(), fc.nat(255), fc.constantFrom("set", "cut", "add"))
  .map(([command, at, byte, damage]) => {
    if (damage === "cut") return command.subarray(0, at % command.length);
    if (damage === "add") return Uint8Array.of(...command, byte);
    return command.map((old, index) => (index === at % command.length ? byte : old));
  });
const other = fc.oneof(
  key.map((name) => put(name, "v".repeat(3_000))),
  key.map((name) =>
    stamped({ kind: "put", key: bytes(name), value: bytes("v"), ttlMs: 0, expiresAtMs: 5 }),
  ),
);
const commands = fc.array(fc.oneof(locking, locking, marked, marked, damaged, other), {
  minLength: 20,
  maxLength: 40,
});

const stores: Record<string, () => KvStateMachine> = {
  "default limits": () => new KvStateMachine(),
  "low limits": () => new KvStateMachine({ keysMax: 2, keyBytesMax: 161 }),
  "one operation per transaction": () => new KvStateMachine({ txnOperationsMax: 1 }),
  "a full memory quota": () =>
    new KvStateMachine({ room: new MemoryQuota({ heapBytes: 4_096, totalBytes: 4_096 }) }),
  users: guardedMachine,
};

/** Returns all that can be observed of a store that admits and applies `all`. */
function observe(machine: KvStateMachine, all: readonly Uint8Array[]): unknown[] {
  const seen: unknown[] = [];
  const note = (step: () => unknown): void => {
    try {
      seen.push(step());
    } catch (error) {
      seen.push(String(error));
    }
  };
  machine.onEvents = (events) =>
    seen.push(
      [...events].map(({ key, record, previous }) =>
        [record, previous].map((one) => one && seenRecord(key, one)),
      ),
    );
  applyNext(machine, stamped({ kind: "leaseGrant", id: 1, ttlMs: 5_000, session: true }));
  applyNext(machine, stamped({ kind: "leaseGrant", id: 2, ttlMs: 9, session: false, keysMax: 2 }));
  for (const command of all) {
    note(() => machine.admitClient(command));
    note(() => machine.validate(command));
    note(() => applyNext(machine, command));
  }
  return [...seen, machine.stateHash()];
}

it.each(Object.entries(stores))(
  "agrees with the general path in a store with %s",
  async (_, create) => {
    const { read } = PlainLock.prototype;
    let isOn = true;
    let recognized = 0;
    const spy = vi.spyOn(PlainLock.prototype, "read");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(function (this: PlainLock, command) {
      const isPlain = isOn && read.call(this, command);
      if (isPlain) recognized += 1;
      return isPlain;
    });
    await fc.assert(
      fc.property(commands, (all) => {
        isOn = true;
        const fast = observe(create(), all);
        isOn = false;
        expect(fast).toEqual(observe(create(), all));
      }),
      { numRuns: repeats(60) },
    );
    expect(recognized).toBeGreaterThan(50);
  },
);
