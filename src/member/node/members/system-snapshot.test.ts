import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isEngineError } from "../../../base/errors.ts";
import { type LogIndex, type NodeId, nodeId, type Term } from "../../../base/ids.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type {
  SnapshotRecord,
  StateMachine,
  StateSnapshot,
} from "../../../raft/ports/state-machine.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { describeStateMachine } from "../../../store/kv/testing/describe-state-machine.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { create, systemSnapshot, toBinary } from "../../../wire/proto/index.ts";
import { encodeSystemCommand, wrapOpaque } from "../driver/membership/system-command.ts";
import { FEATURE_LEVEL } from "../kv-node/feature-gate.ts";
import { REMOVALS_MAX } from "./instance-registry.ts";
import { readSystemRecord } from "./system-records.ts";
import { SystemStateMachine } from "./system-state-machine.ts";

type Machine = SystemStateMachine<unknown>;

const instance = (digit: string) => digit.repeat(32);

function register(id: number, instanceId: string): Uint8Array {
  return encodeSystemCommand({ kind: "registerInstance", nodeId: nodeId(id), instanceId });
}

function put(key: string): Uint8Array {
  return encodePut(new Slab(), new TextEncoder().encode(key), new Uint8Array(3));
}

function configuration(
  index: number,
  ids: readonly number[],
  outgoing?: readonly number[],
): MembershipConfiguration {
  return {
    logId: { term: 1 as Term, index: index as LogIndex },
    members: ids.map((id) => ({ id: nodeId(id), address: `n:${id}`, status: "active" })),
    outgoingVoters: outgoing?.map(nodeId),
  };
}

function applyNext(machine: StateMachine, command: Uint8Array): unknown {
  return machine.apply((machine.lastApplied + 1) as LogIndex, command);
}

/** Applies a membership change, which is an entry without a command. */
function configure(machine: Machine, ids: readonly number[], outgoing?: readonly number[]): number {
  const index = (machine.lastApplied + 1) as LogIndex;
  machine.skip(index);
  machine.configured(configuration(index, ids, outgoing));
  return index;
}

function newMachine(): Machine {
  return new SystemStateMachine<unknown>(new KvStateMachine(), configuration(0, [1, 2, 3]));
}

function readOut(snapshot: StateSnapshot, bytesMax = 1000): SnapshotRecord[] {
  const records: SnapshotRecord[] = [];
  for (let next = snapshot.next(bytesMax); next.length > 0; next = snapshot.next(bytesMax)) {
    records.push(...next);
  }
  snapshot.release();
  return records;
}

function restoredFrom(records: readonly SnapshotRecord[], lastApplied = 50): Machine {
  const machine = newMachine();
  const restoration = machine.restore!();
  for (const record of records) restoration.add(record);
  restoration.finish(lastApplied as LogIndex);
  return machine;
}

function thrownBy(call: () => unknown): unknown {
  try {
    call();
  } catch (error) {
    return error;
  }
  return undefined;
}

function place(id: number, instanceId: string, address: string, zone = ""): Uint8Array {
  return encodeSystemCommand({
    kind: "placeMember",
    nodeId: nodeId(id),
    instanceId,
    address,
    zone,
  });
}

describe("a member's address record", () => {
  const machine = newMachine();
  let told = 0;
  machine.onPlaced = () => told++;
  applyNext(machine, register(1, instance("a")));
  applyNext(machine, register(2, instance("b")));
  applyNext(machine, place(1, instance("a"), "new:1", "zürich"));
  applyNext(machine, place(2, instance("b"), "new:2"));

  it("stores the latest address of a recorded data directory and notifies listeners immediately", () => {
    expect(told).toBe(2);
    expect(machine.placeOf(nodeId(1))).toEqual({ address: "new:1", zone: "zürich" });
    expect(machine.placeOf(nodeId(3))).toBeUndefined();
  });

  it("ignores an address that comes from another data directory or an unrecorded node", () => {
    applyNext(machine, place(1, instance("c"), "elsewhere:1"));
    applyNext(machine, place(3, instance("c"), "elsewhere:3"));
    expect(machine.placeOf(nodeId(1))?.address).toBe("new:1");
    expect(machine.placeOf(nodeId(3))).toBeUndefined();
  });

  it("keeps a profile across a snapshot", () => {
    const other = newMachine();
    const full = { address: "a:1", zone: "", profile: '["é"]' };
    const ids = { nodeId: nodeId(1), instanceId: instance("a") };
    applyNext(other, register(1, instance("a")));
    applyNext(other, encodeSystemCommand({ kind: "placeMember", ...ids, ...full }));
    expect(restoredFrom(readOut(other.snapshot!())).placeOf(nodeId(1))).toEqual(full);
  });

  it("survives a snapshot and is dropped when the member is removed", () => {
    const restored = restoredFrom(readOut(machine.snapshot!()));
    expect(restored.placeOf(nodeId(1))).toEqual({ address: "new:1", zone: "zürich" });
    expect(restored.placeOf(nodeId(2))).toEqual({ address: "new:2", zone: "" });
    configure(restored, [2, 3]);
    expect(restored.placeOf(nodeId(1))).toBeUndefined();
    expect(restored.placeOf(nodeId(2))?.address).toBe("new:2");
  });

  it("makes a snapshot invalid if the member has no instance record", () => {
    const records = readOut(machine.snapshot!()).filter(({ key }) => key[1] !== 1);
    const error = thrownBy(() => restoredFrom(records));
    expect(isEngineError(error, "DATA_CORRUPTION"), String(error)).toBe(true);
  });
});

describeStateMachine("SystemStateMachine over KvStateMachine", () => ({
  create: newMachine,
  commands: [put("x"), put("y")],
  refused: [new Uint8Array(0), register(1, instance("a"))],
  fingerprint: (machine) => (machine.inner as KvStateMachine).stateHash(),
}));

describe("the cluster feature level", () => {
  const raise = (level: number) => encodeSystemCommand({ kind: "raiseLevel", level });

  it("never decreases and survives a snapshot", () => {
    const machine = newMachine();
    expect(machine.level).toBe(1);
    expect(readOut(machine.snapshot!()).filter(({ key }) => key[0] === 2)).toEqual([]);
    applyNext(machine, raise(2));
    applyNext(machine, raise(1));
    expect(machine.level).toBe(2);
    applyNext(machine, register(3, instance("a")));
    const restored = restoredFrom(readOut(machine.snapshot!()));
    expect(restored.level).toBe(2);
    expect(restored.instanceOf(nodeId(3))).toBe(instance("a"));
  });

  it("is stored as a LevelRecord", () => {
    const machine = newMachine();
    applyNext(machine, raise(2));
    const records = readOut(machine.snapshot!()).filter(({ key }) => key[0] === 2);
    const message = create(systemSnapshot.LevelRecordSchema, { level: 2 });
    const value = toBinary(systemSnapshot.LevelRecordSchema, message);
    expect(records).toEqual([{ key: Uint8Array.of(2, 3), value }]);
  });

  it("stops a node that does not support the level", () => {
    const machine = newMachine();
    const error = thrownBy(() => applyNext(machine, raise(FEATURE_LEVEL + 1)));
    expect(isEngineError(error, "VERSION_MISMATCH"), String(error)).toBe(true);
    expect(machine.level).toBe(1);
  });
});

describe("instance tracking across membership changes", () => {
  it("drops a removed node's instance ID and accepts a new one after the node is re-added", () => {
    const machine = newMachine();
    applyNext(machine, register(3, instance("a")));
    const removedAt = configure(machine, [1, 2]);
    expect(machine.instanceOf(nodeId(3))).toBeUndefined();
    expect(machine.removalOf(nodeId(3), instance("a"))).toBe(removedAt);
    configure(machine, [1, 2, 3]);
    applyNext(machine, register(3, instance("b")));
    expect(machine.instanceOf(nodeId(3))).toBe(instance("b"));
    // The removal still applies to the old directory, but not to the new one.
    expect(machine.removalOf(nodeId(3), instance("a"))).toBe(removedAt);
    expect(machine.removalOf(nodeId(3), instance("b"))).toBeUndefined();
    expect(machine.removalOf(nodeId(2), instance("a"))).toBeUndefined();
  });

  it("keeps the instance IDs of outgoing voters until the joint configuration ends", () => {
    const machine = newMachine();
    applyNext(machine, register(3, instance("a")));
    configure(machine, [1], [1, 2, 3]);
    expect(machine.instanceOf(nodeId(3))).toBe(instance("a"));
    const leftAt = configure(machine, [1]);
    expect(machine.removalOf(nodeId(3), instance("a"))).toBe(leftAt);
  });

  it("does not record a non-member or a removed member's data directory", () => {
    const machine = newMachine();
    applyNext(machine, register(3, instance("a")));
    configure(machine, [1, 2]);
    // Proposed before the removal, applied after it.
    applyNext(machine, register(3, instance("a")));
    applyNext(machine, register(9, instance("c")));
    expect(machine.instanceOf(nodeId(3))).toBeUndefined();
    expect(machine.instanceOf(nodeId(9))).toBeUndefined();
    configure(machine, [1, 2, 3]);
    applyNext(machine, register(3, instance("a")));
    expect(machine.instanceOf(nodeId(3))).toBeUndefined();
  });

  it("forgets the same oldest removal on every node once the limit on removals is reached", () => {
    const machine = newMachine();
    const ids = Array.from({ length: REMOVALS_MAX + 2 }, (_, i) => i + 10);
    configure(machine, [1, ...ids]);
    for (const id of ids) applyNext(machine, register(id, instance("a")));
    const [first, ...others] = ids;
    configure(machine, [1, ...others]);
    const restored = restoredFrom(readOut(machine.snapshot!()), machine.lastApplied);
    for (const node of [machine, restored]) {
      configure(node, [1]);
      expect(node.removalOf(nodeId(first!), instance("a"))).toBeUndefined();
      // Among nodes removed by the same entry, the lowest ID is forgotten first.
      expect(node.removalOf(nodeId(others[0]!), instance("a"))).toBeUndefined();
      expect(node.removalOf(nodeId(others[1]!), instance("a"))).toBeDefined();
    }
    expect(readOut(restored.snapshot!())).toEqual(readOut(machine.snapshot!()));
  });

  it("forwards configuration changes to the inner state machine", () => {
    const seen: number[] = [];
    const inner = new KvStateMachine() as StateMachine<unknown>;
    inner.configured = ({ logId }) => seen.push(logId.index);
    configure(new SystemStateMachine(inner), [1, 2]);
    expect(seen).toEqual([1]);
  });
});

describe("the system snapshot", () => {
  function used(): Machine {
    const machine = newMachine();
    applyNext(machine, register(1, instance("a")));
    applyNext(machine, register(3, instance("b")));
    applyNext(machine, put("x"));
    configure(machine, [1, 2]);
    return machine;
  }

  it("writes instances and removals before the store's records, in protobuf encoding", () => {
    const records = readOut(used().snapshot!());
    const removal = create(systemSnapshot.RemovalRecordSchema, {
      instanceId: new Uint8Array(16).fill(0xbb),
      index: 4n,
    });
    const first = create(systemSnapshot.InstanceRecordSchema, {
      instanceId: new Uint8Array(16).fill(0xaa),
    });
    expect(records.slice(0, 2)).toEqual([
      {
        key: Uint8Array.of(2, 1, 0, 0, 0, 1),
        value: toBinary(systemSnapshot.InstanceRecordSchema, first),
      },
      {
        key: Uint8Array.of(2, 2, 0, 0, 0, 3),
        value: toBinary(systemSnapshot.RemovalRecordSchema, removal),
      },
    ]);
    expect(records.slice(2).map(({ key }) => key[0])).toEqual([0x20, 0x21, 0x22, 0x3f]);
  });

  it("restores a state that applies later entries identically", () => {
    const machine = used();
    const restored = restoredFrom(readOut(machine.snapshot!()), machine.lastApplied);
    for (const node of [machine, restored]) {
      node.configured(configuration(4, [1, 2]));
      expect(node.instanceOf(nodeId(1))).toBe(instance("a"));
      expect(node.instanceOf(nodeId(3))).toBeUndefined();
      expect(node.removalOf(nodeId(3), instance("b"))).toBe(4);
      applyNext(node, register(2, instance("c")));
      applyNext(node, put("y"));
    }
    expect(readOut(restored.snapshot!())).toEqual(readOut(machine.snapshot!()));
  });

  it("is unaffected by later instance changes", () => {
    const machine = used();
    const before = readOut(machine.snapshot!());
    const snapshot = machine.snapshot!();
    applyNext(machine, register(2, instance("d")));
    configure(machine, [2]);
    expect(readOut(snapshot, 1)).toEqual(before);
  });

  it("leaves the state unchanged if the inner state machine rejects the restore", () => {
    const machine = used();
    const restoration = machine.restore!();
    for (const record of readOut(newMachine().snapshot!()).slice(0, 1)) restoration.add(record);
    expect(() => restoration.finish(9 as LogIndex)).toThrow("cut short");
    expect(machine.instanceOf(nodeId(1))).toBe(instance("a"));
  });

  const instanceRecord = (...key: number[]) => ({
    key: Uint8Array.from(key),
    value: Uint8Array.of(0x0a, 16, ...new Uint8Array(16)),
  });
  const levelRecord = (...value: number[]) => ({
    key: Uint8Array.of(2, 3),
    value: Uint8Array.from(value),
  });
  const one = instanceRecord(2, 1, 0, 0, 0, 1);
  const two = instanceRecord(2, 1, 0, 0, 0, 2);
  const store = readOut(new KvStateMachine().snapshot());
  it.each([
    { name: "node 0", records: [instanceRecord(2, 1, 0, 0, 0, 0)] },
    { name: "an explicit level 1", records: [levelRecord(0x08, 1)] },
    { name: "a level record with a node ID", records: [instanceRecord(2, 3, 0, 0, 0, 1)] },
    { name: "a level before an instance", records: [levelRecord(0x08, 2), one] },
    { name: "a short key", records: [instanceRecord(2, 1, 0, 0, 1)] },
    { name: "a key with only a namespace", records: [instanceRecord(2)] },
    { name: "a short instance ID", records: [{ ...one, value: Uint8Array.of(0x0a, 1, 7) }] },
    { name: "a truncated value", records: [{ ...one, value: Uint8Array.of(0x0a, 9) }] },
    { name: "a duplicate node", records: [one, one] },
    { name: "disorder", records: [two, one] },
    { name: "a system record after the store's records", records: [...store, one] },
    {
      name: "too many removals",
      records: Array.from({ length: REMOVALS_MAX + 1 }, (_, i) =>
        instanceRecord(2, 2, 0, 0, 1 + (i >> 8), i & 0xff),
      ),
    },
  ])("rejects $name with DATA_CORRUPTION", ({ records }) => {
    const error = thrownBy(() => restoredFrom(records));
    expect(isEngineError(error, "DATA_CORRUPTION"), String(error)).toBe(true);
  });

  it.each([
    { name: "an unknown record kind", records: [instanceRecord(2, 99, 0, 0, 0, 1)] },
    { name: "an unsupported level", records: [levelRecord(0x08, FEATURE_LEVEL + 1)] },
    { name: "an unknown field in a level record", records: [levelRecord(0x10, 2)] },
    { name: "an unknown namespace", records: [instanceRecord(3)] },
    { name: "an unknown field", records: [{ ...one, value: Uint8Array.of(0x10, 1) }] },
    {
      name: "an unknown store namespace",
      records: [...store.slice(0, 1), instanceRecord(0x2e)],
    },
  ])("rejects $name with VERSION_MISMATCH", ({ records }) => {
    const error = thrownBy(() => restoredFrom(records));
    expect(isEngineError(error, "VERSION_MISMATCH"), String(error)).toBe(true);
  });

  it("either parses arbitrary bytes or throws an EngineError", async () => {
    const key = fc.oneof(
      fc.uint8Array({ maxLength: 8 }),
      fc.integer({ min: 0, max: 3 }).map((kind) => Uint8Array.of(2, kind, 0, 0, 0, 1)),
    );
    const value = fc.uint8Array({ maxLength: 24 });
    await fc.assert(
      fc.property(key, value, (keyBytes, valueBytes) => {
        const error = thrownBy(() => readSystemRecord({ key: keyBytes, value: valueBytes }));
        expect(error === undefined || isEngineError(error), String(error)).toBe(true);
        expect(error).not.toBeInstanceOf(CodecError);
      }),
    );
  });
});

/** A custom state machine with none of the optional methods. */
class Total implements StateMachine<number> {
  lastApplied = 0 as LogIndex;
  total = 0;
  validate(): void {
    this.total += 0;
  }
  apply(index: LogIndex, command: Uint8Array): number {
    this.lastApplied = index;
    this.total += command.length;
    return this.total;
  }
  skip(index: LogIndex): void {
    this.lastApplied = index;
  }
}

class SavedTotal extends Total {
  readonly #namespace: number;
  constructor(namespace = 0x77) {
    super();
    this.#namespace = namespace;
  }
  snapshot(): StateSnapshot {
    const records = [{ key: Uint8Array.of(this.#namespace), value: Uint8Array.of(this.total) }];
    const { lastApplied } = this;
    return { lastApplied, next: () => records.splice(0), release: () => records.splice(0) };
  }
  restore() {
    let total = 0;
    return {
      add: ({ value }: SnapshotRecord) => {
        total = value[0]!;
      },
      finish: (lastApplied: LogIndex) => {
        this.total = total;
        this.lastApplied = lastApplied;
      },
    };
  }
}

describe("SystemStateMachine around a custom state machine", () => {
  it("does not support snapshots if the inner state machine does not", () => {
    const machine = new SystemStateMachine(new Total());
    expect("snapshot" in machine || "restore" in machine).toBe(false);
  });

  it("passes the inner state machine's records through unchanged", () => {
    const machine = new SystemStateMachine(new SavedTotal());
    applyNext(machine, register(1, instance("a")));
    applyNext(machine, wrapOpaque(new Uint8Array(5)));
    const records = readOut(machine.snapshot!());
    expect(records.slice(1)).toEqual([{ key: Uint8Array.of(0x77), value: Uint8Array.of(5) }]);
    const inner = new SavedTotal();
    const restored = new SystemStateMachine(inner);
    const restoration = restored.restore!();
    for (const record of records) restoration.add(record);
    restoration.finish(2 as LogIndex);
    expect([inner.total, restored.lastApplied]).toEqual([5, 2]);
    expect(restored.instanceOf(1 as NodeId)).toBe(instance("a"));
  });

  it("rejects snapshot keys in a reserved namespace", () => {
    const machine = new SystemStateMachine(new SavedTotal(0x02));
    const error = thrownBy(() => readOut(machine.snapshot!()));
    expect(isEngineError(error, "INVALID_REQUEST"), String(error)).toBe(true);
  });
});
