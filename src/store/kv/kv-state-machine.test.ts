import { describe, expect, it } from "vitest";
import {
  applyNext,
  bytes,
  cas,
  del,
  machineWith,
  put,
  scanned,
  text,
} from "../../../test/kv/commands.ts";
import { recordsOf } from "../../../test/kv/operations.ts";
import { isEngineError } from "../../base/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { InvariantViolation } from "../../base/invariant.ts";
import { KvStateMachine } from "./kv-state-machine.ts";

const seven = 7 as LogIndex;

describe("KvStateMachine.apply", () => {
  const held = [put("full", "v"), put("empty", "")];
  it.each([
    { name: "put of a new key", run: put("new", "v"), gives: [true, 3, false] },
    { name: "put of an empty value", run: put("new", ""), gives: [true, 3, false] },
    { name: "put over an existing key", run: put("full", "w"), gives: [true, 3, true] },
    { name: "put of an unchanged value", run: put("full", "v"), gives: [true, 3, true] },
    { name: "delete of a key", run: del("full"), gives: [true, 3, true] },
    { name: "delete of an empty value", run: del("empty"), gives: [true, 3, true] },
    { name: "delete of a missing key", run: del("new"), gives: [true, 2, false] },
    { name: "matching swap", run: cas("full", "v", "w"), gives: [true, 3, true] },
    {
      name: "swap that matches an empty value",
      run: cas("empty", "", "w"),
      gives: [true, 3, true],
    },
    { name: "swap to the same value", run: cas("full", "v", "v"), gives: [true, 3, true] },
    { name: "swap of a missing key", run: cas("new", undefined, "w"), gives: [true, 3, false] },
    {
      name: "swap expecting a different value",
      run: cas("full", "x", "w"),
      gives: [false, 2, true],
    },
    { name: "swap expecting a longer value", run: cas("full", "vv", "w"), gives: [false, 2, true] },
    { name: "swap expecting a shorter value", run: cas("full", "", "w"), gives: [false, 2, true] },
    {
      name: "swap expecting no key when there is one",
      run: cas("full", undefined, "w"),
      gives: [false, 2, true],
    },
    {
      name: "swap expecting no key when its value is empty",
      run: cas("empty", undefined, "w"),
      gives: [false, 2, true],
    },
    {
      name: "swap expecting an empty value when the key is missing",
      run: cas("new", "", "w"),
      gives: [false, 2, false],
    },
  ])("returns the outcome and new revision of a $name", ({ run, gives }) => {
    const [succeeded, revision, existed] = gives;
    const machine = machineWith(...held);
    expect(applyNext(machine, run)).toEqual({ succeeded, revision, existed });
    expect(machine.revision).toBe(revision);
    expect(machine.lastApplied).toBe(3);
  });

  it("resets the create revision and version when a key is recreated", () => {
    const machine = machineWith(put("k", "1"), put("o", ""), put("k", "2"));
    const k = { key: "k", value: "2", createRevision: 1, modRevision: 3, version: 2, lease: 0 };
    expect(recordsOf(machine.view())[0]).toEqual(k);
    applyNext(machine, cas("k", "2", "3"));
    expect(recordsOf(machine.view())[0]).toEqual({ ...k, value: "3", modRevision: 4, version: 3 });
    applyNext(machine, del("k"));
    applyNext(machine, cas("k", undefined, "4"));
    expect(recordsOf(machine.view())[0]).toEqual({
      key: "k",
      value: "4",
      lease: 0,
      createRevision: 6,
      modRevision: 6,
      version: 1,
    });
  });

  it("counts keys and the bytes of keys and values", () => {
    const machine = machineWith(put("abc", "12345"), put("d", ""));
    expect([machine.keys, machine.bytes]).toEqual([2, 9]);
    applyNext(machine, put("abc", "1"));
    expect([machine.keys, machine.bytes]).toEqual([2, 5]);
    applyNext(machine, cas("d", "", "123"));
    expect([machine.keys, machine.bytes]).toEqual([2, 8]);
    applyNext(machine, del("abc"));
    applyNext(machine, del("abc"));
    expect([machine.keys, machine.bytes]).toEqual([1, 4]);
  });

  it("keeps a large value in its command instead of copying it", () => {
    const command = put("k", "value".repeat(1_000));
    const value = machineWith(command).get(bytes("k"));
    expect(value?.buffer).toBe(command.buffer);
    expect(text(value!)).toBe("value".repeat(1_000));
  });

  it.each([
    { name: "a repeated index", index: 2 },
    { name: "an earlier index", index: 1 },
    { name: "an index after a gap", index: 4 },
  ])("throws an invariant violation for $name", ({ index }) => {
    const machine = machineWith(put("a", "1"), put("b", "2"));
    const before = machine.stateHash();
    expect(() => machine.apply(index as LogIndex, put("c", "3"))).toThrow(InvariantViolation);
    expect(() => machine.skip(index as LogIndex)).toThrow(InvariantViolation);
    expect(machine.lastApplied).toBe(2);
    expect(machine.stateHash()).toBe(before);
  });

  it("enforces no limits, since a replica with other limits may have admitted the command", () => {
    const machine = new KvStateMachine({ keyBytesMax: 1, valueBytesMax: 0, keysMax: 1 });
    applyNext(machine, put("long", "value"));
    applyNext(machine, cas("longer", undefined, "value"));
    expect(scanned(machine)).toEqual(["long=value", "longer=value"]);
  });

  it.each([
    { name: "undecodable bytes", command: bytes("\x0a\x7f"), code: "DATA_CORRUPTION" },
    { name: "a command without an operation", command: bytes(""), code: "DATA_CORRUPTION" },
  ] as const)("fails on $name, naming the log entry and leaving the state unchanged", (row) => {
    const machine = machineWith(put("a", "1"));
    for (let i = 2; i < 7; i++) machine.skip(i as LogIndex);
    const before = machine.stateHash();
    const error = thrownBy(() => machine.apply(seven, row.command));
    expect(isEngineError(error, row.code), String(error)).toBe(true);
    expect(String(error)).toContain("log entry 7");
    expect(machine.lastApplied).toBe(6);
    expect(machine.stateHash()).toBe(before);
  });
});

describe("KvStateMachine.validate", () => {
  const long = (count: number) => "k".repeat(count);
  it.each([
    { name: "a key of 1 byte", command: put("k", "") },
    { name: "a key of 4096 bytes", command: put(long(4096), "v") },
    { name: "a value of 1 MiB", command: put("k", long(2 ** 20)) },
    { name: "a swap at the size limits", command: cas(long(4096), long(2 ** 20), long(2 ** 20)) },
    { name: "a delete at the size limit", command: del(long(4096)) },
  ])("admits $name", ({ command }) => {
    expect(() => new KvStateMachine().validate(command)).not.toThrow();
  });

  it.each([
    { name: "an empty key", command: put("", "v"), says: /key is empty.*1 to 4096/ },
    {
      name: "a key of 4097 bytes",
      command: put(long(4097), "v"),
      says: /4097 .*keyBytesMax = 4096/,
    },
    { name: "a delete of an empty key", command: del(""), says: /key is empty/ },
    {
      name: "a delete of an oversized key",
      command: del(long(4097)),
      says: /4097 .*keyBytesMax = 4096/,
    },
    { name: "a swap of an empty key", command: cas("", "", ""), says: /key is empty/ },
    {
      name: "a swap of an oversized key",
      command: cas(long(4097), "", ""),
      says: /keyBytesMax = 4096/,
    },
    {
      name: "a value one byte over 1 MiB",
      command: put("k", long(2 ** 20 + 1)),
      says: /the value has 1048577 bytes.*valueBytesMax = 1048576/,
    },
    {
      name: "a swap with an oversized new value",
      command: cas("k", "", long(2 ** 20 + 1)),
      says: /the new value has 1048577/,
    },
    {
      name: "a swap with an oversized expected value",
      command: cas("k", long(2 ** 20 + 1), ""),
      says: /the expected value has 1048577/,
    },
    {
      name: "a TTL in milliseconds without a timestamp",
      command: put("k", "v", 1),
      says: /needs the leader's timestamp/,
    },
    {
      name: "a TTL in seconds without a timestamp",
      command: bytes("\x0a\x05\x0a\x01k\x18\x01"),
      says: /stamp/,
    },
    { name: "a command without an operation", command: bytes(""), says: /no operation/ },
    {
      name: "an operation from a later version",
      command: bytes("\xba\x06\x00"),
      says: /no operation/,
    },
    {
      name: "a truncated command",
      command: put("key", "value").subarray(0, 9),
      says: /cannot be decoded/,
    },
    { name: "undecodable bytes", command: bytes("\xff\xff"), says: /cannot be decoded/ },
  ])("rejects $name with INVALID_REQUEST", ({ command, says }) => {
    const error = thrownBy(() => new KvStateMachine().validate(command));
    expect(isEngineError(error, "INVALID_REQUEST"), String(error)).toBe(true);
    expect(String(error)).toMatch(says);
  });

  it("uses its own node's limits", () => {
    const machine = new KvStateMachine({ keyBytesMax: 2, valueBytesMax: 1 });
    expect(() => machine.validate(put("kk", "v"))).not.toThrow();
    expect(() => machine.validate(put("kkk", "v"))).toThrow("keyBytesMax = 2");
    expect(() => machine.validate(put("kk", "vv"))).toThrow("valueBytesMax = 1");
  });

  it("rejects new keys in a full store with RATE_LIMITED but accepts writes to existing ones", () => {
    const machine = new KvStateMachine({ keysMax: 2 });
    applyNext(machine, put("a", "1"));
    machine.validate(put("b", "2"));
    applyNext(machine, put("b", "2"));
    for (const command of [put("c", "3"), cas("c", undefined, "3")]) {
      const error = thrownBy(() => machine.validate(command));
      expect(isEngineError(error, "RATE_LIMITED"), String(error)).toBe(true);
      expect(String(error)).toContain("keysMax = 2");
    }
    for (const command of [put("a", "3"), cas("b", "2", "3"), del("a"), del("c")]) {
      expect(() => machine.validate(command)).not.toThrow();
    }
  });
});

function thrownBy(call: () => void): unknown {
  try {
    call();
  } catch (error) {
    return error;
  }
  return undefined;
}
