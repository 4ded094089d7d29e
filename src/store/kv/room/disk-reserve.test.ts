import { describe, expect, it } from "vitest";
import { applyNext, bytes, cas, del, put } from "../../../../test/kv/commands.ts";
import { isEngineError } from "../../../base/errors.ts";
import type { KvCommand } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { KvStateMachine } from "../kv-state-machine.ts";
import { DiskReserve } from "./disk-reserve.ts";
import { MemoryQuota, NO_QUOTA } from "./memory-quota.ts";

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const slab = new Slab();

const putOf = (key: string, size: number) =>
  ({ kind: "put", key: bytes(key), value: new Uint8Array(size), lease: 0, ttlMs: 0 }) as const;
const txnOf = (key: string, size: number, compared: readonly string[] = []): KvCommand => ({
  kind: "txn",
  compares: compared.map((one) => {
    const test = { target: "createRevision", result: "equal", number: 0 } as const;
    return { key: bytes(one), rangeEnd: undefined, ...test, value: bytes("") };
  }),
  success: [putOf(key, size)],
  failure: [],
});
const encoded = (command: KvCommand) => encodeKvWrite(slab, command);
const jobState = (at: number) =>
  encoded(txnOf(`_coordination/jobs/q/job/${at}`, 10_000, ["_coordination/jobs/q/use-reserve"]));

/** A store with one key on a fake disk. */
function storeOn(freeBytes: number, sizeBytes = 100 * GIB, quota = NO_QUOTA) {
  const fake = { freeBytes, pendingBytes: 0, measurements: 0 };
  const disk = new DiskReserve(() => {
    fake.measurements += 1;
    return { freeBytes: fake.freeBytes, sizeBytes };
  });
  disk.user = { pendingBytes: () => fake.pendingBytes, mustRefuse: () => true };
  const machine = new KvStateMachine({ room: new MemoryQuota(quota, disk) });
  applyNext(machine, put("old", "value"));
  const refusalOf = (command: Uint8Array): string | undefined => {
    try {
      machine.validate(command);
      return undefined;
    } catch (error) {
      if (isEngineError(error, "DISK_FULL")) return error.message;
      throw error;
    }
  };
  /** Applies commands until one is refused, and returns their number. */
  const fill = (commandAt: (at: number) => Uint8Array): number => {
    for (let at = 0; at < 10_000; at++) {
      if (refusalOf(commandAt(at)) !== undefined) return at;
      applyNext(machine, commandAt(at));
    }
    throw new Error("no command was refused");
  };
  const setFree = (free: number): void => {
    fake.freeBytes = free;
    disk.measure();
  };
  return { fake, disk, machine, refusalOf, fill, setFree };
}

describe("a store on a full disk", () => {
  it("refuses a new key, and says what to do", () => {
    expect(storeOn(150 * MIB).refusalOf(put("new", "v"))).toMatch(
      /^the disk has 150 MiB free after pending writes, and 160 MiB are reserved for deletes: free disk space/,
    );
  });

  it.each([
    { name: "a put", command: put("old", "v") },
    { name: "a compare-and-swap", command: cas("old", "value", "v") },
    { name: "a transaction", command: encoded(txnOf("old", 1)) },
  ])("refuses to overwrite a key with $name", ({ command }) => {
    expect(storeOn(150 * MIB).refusalOf(command)).toBeDefined();
  });

  it.each([
    { name: "a delete", command: del("old") },
    { name: "a lock", command: encoded(txnOf("_coordination/lock/a", 10)) },
    { name: "the state of a job", command: jobState(0) },
    {
      name: "a lease",
      command: appendStamp(
        slab,
        encoded({ kind: "leaseGrant", id: 0, ttlMs: 5_000, session: true }),
        1,
      ),
    },
  ])("accepts $name", ({ command }) => {
    expect(storeOn(150 * MIB).refusalOf(command)).toBeUndefined();
  });

  it("keeps the reserves for jobs and locks within a quarter of the disk's reserve", () => {
    const { machine, fill } = storeOn(15 * MIB, 64 * MIB);
    expect(fill(jobState)).toBeGreaterThan(300);
    expect(fill((at) => encoded(txnOf(`_coordination/lock/${at}`, 100)))).toBeGreaterThan(500);
    expect(machine.bytes).toBeLessThan(4 * MIB);
  });

  it("gives workers a new reserve if the quota ran out before the disk", () => {
    const { machine, refusalOf, setFree } = storeOn(40 * MIB, 64 * MIB, {
      heapBytes: 1,
      totalBytes: 1,
    });
    for (let at = 0; at < 400; at++) {
      expect(refusalOf(jobState(at))).toBeUndefined();
      applyNext(machine, jobState(at));
    }
    setFree(15 * MIB);
    expect(refusalOf(jobState(400))).toBeUndefined();
  });

  it("leaves the decision to another node if this one does not lead", () => {
    const { disk, refusalOf } = storeOn(0);
    disk.user = { pendingBytes: () => 0, mustRefuse: () => false };
    expect(refusalOf(put("new", "v"))).toBeUndefined();
  });
});

describe("the deletion of a range", () => {
  const deletion = (from: string, to: string) =>
    ({ kind: "deleteRange", key: bytes(from), rangeEnd: bytes(to) }) as const;

  function storeOf(valueBytes: number, freeBytes: number) {
    const store = storeOn(freeBytes);
    for (let at = 1_000; at < 4_000; at++)
      applyNext(store.machine, encoded(putOf(`k/${at}`, valueBytes)));
    return store;
  }

  it("is refused if the disk cannot take its copy in the history, also in a transaction", () => {
    const { refusalOf, setFree } = storeOf(1_000, 3 * MIB);
    const all = deletion("k/", "k0");
    expect(refusalOf(encoded(all))).toMatch(/about 4 MiB .* 3 MiB free: .* smaller ranges$/);
    const halves = [deletion("k/", "k/25"), deletion("k/25", "k0")];
    const txn = encoded({ kind: "txn", compares: [], success: [], failure: halves });
    expect(refusalOf(txn)).toBeDefined();
    expect(refusalOf(encoded(halves[0]!))).toBeUndefined();
    setFree(5 * MIB);
    expect(refusalOf(encoded(all))).toBeUndefined();
  });

  it("needs no free space if it is small, or its values are large", () => {
    expect(storeOf(1_000, 0).refusalOf(encoded(deletion("k/", "k/15")))).toBeUndefined();
    expect(storeOf(2_000, 0).refusalOf(encoded(deletion("k/", "k0")))).toBeUndefined();
  });
});

describe("DiskReserve", () => {
  it("keeps a fifth of a large store's size free", () => {
    const { disk, setFree } = storeOn(100 * GIB);
    disk.user = { pendingBytes: () => 0, mustRefuse: () => true, storedBytes: () => 10 * GIB };
    setFree(2 * GIB);
    expect(disk.isFull).toBe(false);
    setFree(2 * GIB - 1);
    expect(disk.isFull).toBe(true);
  });

  it("is nearly full below twice the reserve, and full below the reserve, without flapping", () => {
    const { machine, setFree } = storeOn(GIB);
    const levelAt = (mib: number) => {
      setFree(mib * MIB);
      return machine.room?.level;
    };
    expect([321, 319, 161, 159, 179, 181, 359, 361].map(levelAt)).toEqual([
      ...["ample", "scarce", "scarce", "full", "full", "scarce", "scarce", "ample"],
    ]);
  });

  it("does not warn about a small store on a disk that other programs have nearly filled", () => {
    const { room } = storeOn(2 * GIB).machine;
    expect(room).toMatchObject({ level: "ample", limitedBy: "disk" });
    expect(room!.max.totalBytes - room!.used.totalBytes).toBe(2 * GIB - 160 * MIB);
  });

  it("warns when the store has taken 80% of the space that it can get", () => {
    const { machine, setFree } = storeOn(4.5 * MIB, 8 * MIB);
    for (let at = 0; at < 11; at++) applyNext(machine, encoded(putOf(`key${at}`, MIB)));
    setFree(4.5 * MIB);
    expect(machine.room?.level).toBe("scarce");
  });

  it("reserves a quarter of a small disk, and gives the history an eighth", () => {
    const { disk, machine } = storeOn(60 * MIB, 64 * MIB);
    expect([disk.reserveBytes, machine.limits.historyBytesMax]).toEqual([16 * MIB, 8 * MIB]);
  });

  it("has no limit if the disk cannot be measured", () => {
    const room = new MemoryQuota(NO_QUOTA, new DiskReserve(() => undefined));
    expect(new KvStateMachine({ room }).room).toMatchObject({ level: "ample", max: NO_QUOTA });
  });

  it.each([
    { name: "written at once", field: "freeBytes", sign: -1 },
    { name: "still pending", field: "pendingBytes", sign: 1 },
  ] as const)("stops a fast writer at the reserve, with writes $name", ({ field, sign }) => {
    const { fake, refusalOf } = storeOn(GIB);
    const command = encoded(putOf("new", 100_000));
    // A burst makes the log allocate large segments.
    for (let at = 0; at < 10_000 && refusalOf(command) === undefined; at++)
      fake[field] += sign * 13 * command.length;
    expect(fake.freeBytes - fake.pendingBytes).toBeGreaterThan(154 * MIB);
    expect(fake.measurements).toBeLessThan(10);
  });

  it("applies a quota that is nearer than the end of the disk", () => {
    const { machine, refusalOf } = storeOn(GIB, 100 * GIB, { heapBytes: 9, totalBytes: 9 });
    expect(refusalOf(put("new", "v"))).toMatch(/has a quota of .* store_bytes_max on each member;/);
    expect(refusalOf(put("old", "v"))).toBeUndefined();
    expect(machine.room).toMatchObject({ level: "full", limitedBy: "quota" });
  });

  it("honors the heap quota that a member announces", () => {
    const { machine, refusalOf } = storeOn(GIB);
    machine.limits.room?.shareWith([{ heapBytes: 100, totalBytes: GIB }]);
    expect(refusalOf(put("new", "v"))).toMatch(/a member has a quota .* on each member;/);
  });
});
