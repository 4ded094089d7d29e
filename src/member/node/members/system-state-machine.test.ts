import { describe, expect, it } from "vitest";
import { type LogIndex, nodeId } from "../../../base/ids.ts";
import type { StateMachine } from "../../../raft/ports/state-machine.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeDelete } from "../../../wire/codec/write-command-encoder.ts";
import { client, create, toBinary } from "../../../wire/proto/index.ts";
import {
  decodeSystemCommand,
  encodeSystemCommand,
  isSystemCommand,
} from "../driver/membership/system-command.ts";
import { SystemStateMachine } from "./system-state-machine.ts";

/** A state machine that counts the commands it applies. */
class Counting implements StateMachine<number> {
  lastApplied = 0 as LogIndex;
  commands = 0;
  validate(): void {
    this.commands += 0;
  }
  apply(index: LogIndex): number {
    this.lastApplied = index;
    this.commands += 1;
    return this.commands;
  }
  skip(index: LogIndex): void {
    this.lastApplied = index;
  }
}

const register = (id: number, digit: string) =>
  encodeSystemCommand({
    kind: "registerInstance",
    nodeId: nodeId(id),
    instanceId: digit.repeat(32),
  });
const bytes = (text: string) => new TextEncoder().encode(text);

describe("isSystemCommand", () => {
  it("distinguishes system commands from every client operation", () => {
    expect(isSystemCommand(register(1, "a"))).toBe(true);
    expect(isSystemCommand(encodePut(new Slab(), bytes("k"), bytes("v")))).toBe(false);
    expect(isSystemCommand(encodeDelete(new Slab(), bytes("k")))).toBe(false);
    const cas = create(client.WriteCommandSchema, {
      operation: { case: "compareAndSwap", value: { key: bytes("k"), newValue: bytes("v") } },
    });
    expect(isSystemCommand(toBinary(client.WriteCommandSchema, cas))).toBe(false);
    const mark = { id: 1n, sequence: 1n, acknowledged: 0n };
    for (const begun of [
      create(client.WriteCommandSchema, { operation: { case: "kvCommand", value: bytes("x") } }),
      create(client.WriteCommandSchema, { session: mark }),
      create(client.WriteCommandSchema, { stampMs: 7n }),
    ]) {
      expect(isSystemCommand(toBinary(client.WriteCommandSchema, begun))).toBe(false);
    }
    expect(isSystemCommand(encodeSystemCommand({ kind: "raiseLevel", level: 2 }))).toBe(true);
    expect(isSystemCommand(new Uint8Array(0))).toBe(false);
    expect(isSystemCommand(new Uint8Array([0xa2]))).toBe(false);
  });
});

describe("SystemStateMachine", () => {
  it("reports the inner state machine's snapshot record count", () => {
    const inner = Object.assign(new Counting(), { snapshotRecords: 7 });
    expect(new SystemStateMachine(inner).snapshotRecords).toBe(7);
  });

  it("keeps the first instance ID registered for a node and hides the command from the store", () => {
    const inner = new Counting();
    const machine = new SystemStateMachine(inner);
    machine.apply(1 as LogIndex, register(2, "a"));
    machine.apply(2 as LogIndex, register(2, "b"));
    expect(machine.instanceOf(nodeId(2))).toBe("a".repeat(32));
    expect(machine.instanceOf(nodeId(3))).toBeUndefined();
    expect(inner.commands).toBe(0);
    expect(machine.lastApplied).toBe(2);
  });

  it("forwards all other commands to the inner state machine", () => {
    const inner = new Counting();
    const machine = new SystemStateMachine(inner);
    expect(machine.apply(1 as LogIndex, encodePut(new Slab(), bytes("k"), bytes("v")))).toBe(1);
    machine.skip(2 as LogIndex);
    expect(inner.lastApplied).toBe(2);
  });

  it("rejects a client command that would be executed as a system command", () => {
    const machine = new SystemStateMachine(new KvStateMachine());
    const disguised = new Uint8Array([
      ...register(2, "a"),
      ...encodePut(new Slab(), bytes("k"), bytes("v")),
    ]);
    expect(isSystemCommand(disguised)).toBe(true);
    expect(() => machine.validate(disguised)).toThrow("starts with a reserved system command tag");
  });

  it("throws on a system command from a newer version instead of skipping it", () => {
    const unknown = new Uint8Array([0xea, 0x06, 0x00]); // field 109
    expect(isSystemCommand(unknown)).toBe(true);
    expect(() => decodeSystemCommand(unknown)).toThrow("install a newer version");
  });
});
