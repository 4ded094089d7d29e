import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { applyNext, bytes, machineWith, put } from "../../../../test/kv/commands.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { decodeWriteCommand } from "../../../wire/codec/write-command-decoder.ts";
import { encodeKvWrite, withSession } from "../../../wire/codec/write-marks.ts";
import type { KvStateMachine } from "../kv-state-machine.ts";
import { PlainPut } from "../plain-put.ts";
import { readMarkedPut } from "./marked-put.ts";

const slab = new Slab();

function read(command: Uint8Array): unknown {
  const plain = new PlainPut();
  const mark = readMarkedPut(command, plain);
  const value = command.subarray(plain.valueFrom, plain.valueTo);
  return mark && { kind: "put", key: bytes(plain.key(command)), value, ttlMs: 0, lease: 0, mark };
}

function markedPuts(numbers: fc.Arbitrary<number>): fc.Arbitrary<Uint8Array> {
  const mark = fc.record({ id: numbers, sequence: numbers, acknowledged: numbers });
  return fc
    .tuple(fc.constantFrom("a", "b", "k".repeat(200)), fc.constantFrom("", "v", "w"), mark)
    .map(([key, value, mark]) => withSession(slab, put(key, value), mark));
}

describe("a put with a session mark", () => {
  const wide = markedPuts(fc.oneof(fc.nat(300), fc.maxSafeNat()));

  it("is read like the general decoder does", async () => {
    await fc.assert(
      fc.property(wide, (one) => void expect(read(one)).toEqual(decodeWriteCommand(one))),
    );
  });

  it("is left to the general decoder, or read alike, if a byte is changed, dropped or added", async () => {
    const damages = fc.constantFrom("set", "cut", "add");
    const property = fc.property(wide, fc.nat(30), fc.nat(255), damages, (one, at, byte, how) => {
      const changed = [...one];
      changed.splice(-1 - at, how === "add" ? 0 : 1, ...(how === "cut" ? [] : [byte]));
      const command = Uint8Array.from(changed);
      const found = read(command);
      if (found !== undefined) expect(found).toEqual(decodeWriteCommand(command));
    });
    await fc.assert(property, { numRuns: 2_000 });
  });

  it("is validated and applied like any other command", async () => {
    const grant = { kind: "leaseGrant", id: 1, ttlMs: 60_000, session: true } as const;
    const run = (machine: KvStateMachine, command: Uint8Array): unknown => {
      try {
        const demands = machine.admitClient(command);
        machine.validate(command);
        return [demands, applyNext(machine, command), machine.stateHash()];
      } catch (error) {
        return String(error);
      }
    };
    const property = fc.property(fc.array(markedPuts(fc.nat(3)), { minLength: 30 }), (commands) => {
      const fast = machineWith(encodeKvWrite(slab, grant));
      const general = machineWith(encodeKvWrite(slab, grant));
      for (const command of commands) {
        // The general decoder skips this unknown field.
        expect(run(fast, command)).toEqual(run(general, Uint8Array.of(...command, 0x78, 0)));
      }
    });
    await fc.assert(property, { numRuns: 20 });
  });
});
