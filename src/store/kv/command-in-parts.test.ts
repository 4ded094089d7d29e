import { describe, expect, it } from "vitest";
import { applyNext, bytes, put, scanned, text } from "../../../test/kv/commands.ts";
import { PagedMachine } from "../../../test/kv/paged-machine.ts";
import type { LogIndex } from "../../base/ids.ts";
import { workDone, workSince } from "../../base/work.ts";
import { APPLY_AGAIN } from "../../raft/ports/state-machine.ts";
import type { KvCommand } from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { KvStateMachine } from "./kv-state-machine.ts";
import type { WriteOutcome } from "./write-outcome.ts";

const slab = new Slab();
const encoded = (command: KvCommand): Uint8Array => encodeKvWrite(slab, command);

const name = (at: number): string => `p/${String(at).padStart(6, "0")}`;
const range = { key: bytes("p/"), rangeEnd: bytes("p0") };
const putOf = (key: string, value = "new", lease = 0) =>
  ({ kind: "put", key: bytes(key), value: bytes(value), lease, ttlMs: 0 }) as const;

const deleteAll = encoded({ kind: "deleteRange", ...range });
/** Overwrites, creates, recreates and attaches keys, deletes others, and reads the result. */
const largeTxn = encoded({
  kind: "txn",
  compares: [],
  success: [
    ...Array.from({ length: 1_000 }, (_, at) => putOf(name(at), "new", at % 3 === 0 ? 7 : 0)),
    ...Array.from({ length: 500 }, (_, at) => putOf(`gone/${at}`)),
    { kind: "deleteRange", key: bytes(name(1_500)), rangeEnd: bytes(name(2_500)) },
    {
      kind: "range",
      ...range,
      limit: 3,
      revision: 0,
      countOnly: false,
      keysOnly: false,
      descending: false,
    },
  ],
  failure: [],
});

/**
 * Builds a store with 3,000 keys, 500 deleted keys, a lease with one key, and a lease with 1,500.
 */
function filled(machine = new KvStateMachine()): KvStateMachine {
  for (let at = 0; at < 500; at += 1) applyNext(machine, put(`gone/${at}`, "old"));
  applyNext(
    machine,
    encoded({ kind: "deleteRange", key: bytes("gone/"), rangeEnd: bytes("gone0") }),
  );
  applyNext(machine, encoded({ kind: "leaseGrant", id: 7, ttlMs: 60_000, session: false }));
  for (let at = 0; at < 3_000; at += 1) applyNext(machine, put(name(at), "old"));
  applyNext(machine, encoded(putOf(name(5), "bound", 7)));
  const grant = { kind: "leaseGrant", id: 8, ttlMs: 60_000, session: false } as const;
  applyNext(machine, encoded({ ...grant, keysMax: 1_500 }));
  for (let at = 0; at < 1_500; at += 1) {
    applyNext(machine, encoded(putOf(`bound/${(at * 7) % 1_500}`, "old", 8)));
  }
  return machine;
}

/** Applies a command step by step, calling `between` after every step but the last. */
function inParts(
  machine: KvStateMachine,
  command: Uint8Array,
  between: () => void = () => undefined,
): { outcome: WriteOutcome; parts: number } {
  machine.appliesInParts = true;
  const index = (machine.lastApplied + 1) as LogIndex;
  for (let parts = 1; ; parts += 1) {
    const outcome = machine.apply(index, command);
    if ((outcome as unknown) !== APPLY_AGAIN) return { outcome, parts };
    between();
  }
}

/** Captures everything that can currently be read from a machine. */
function readings(machine: KvStateMachine) {
  const events: string[] = [];
  machine.events(machine.revision, undefined, ({ key, revision }) => {
    events.push(`${revision} ${key}`);
    return true;
  });
  return {
    revision: machine.revision,
    lastApplied: machine.lastApplied,
    size: [machine.keys, machine.bytes, machine.leaseCount],
    hash: machine.stateHash(),
    scan: scanned(machine, "p/", 3, name(1_499)),
    point: [name(5), name(2_000), "gone/3"].map((key) => {
      const value = machine.getByString(key);
      expect(machine.get(bytes(key))).toEqual(value);
      return value && text(value);
    }),
    view: machine.view().stateHash(),
    frozen: machine.snapshot().lastApplied,
    events,
  };
}

const samples = [
  { name: "a range delete", command: deleteAll },
  { name: "a transaction", command: largeTxn },
  { name: "a lease revocation", command: encoded({ kind: "leaseRevoke", id: 8 }) },
  {
    name: "an expiry",
    command: appendStamp(
      slab,
      encoded({ kind: "expire", leases: [{ id: 8, deadlineMs: 60_000 }] }),
      60_000,
    ),
  },
];

describe("a large command applied incrementally", () => {
  it.each(samples)("gives the same result as in one step: $name", ({ command }) => {
    const [whole, parted] = [filled(), filled()];
    const told: [KvStateMachine, string[]][] = [whole, parted].map((machine) => [machine, []]);
    for (const [machine, events] of told) {
      machine.onEvents = (all) => {
        for (const event of all) events.push(`${event.revision} ${event.key} ${!event.record}`);
      };
    }
    const outcome = applyNext(whole, command);
    const done = inParts(parted, command);
    expect(done.outcome).toEqual(outcome);
    expect(done.parts).toBeGreaterThan(5);
    expect(readings(parted)).toEqual(readings(whole));
    expect(told[1]?.[1]).toEqual(told[0]?.[1]);
    expect(told[0]?.[1].length).toBeGreaterThan(1_000);
  });

  it.each(samples)("never exposes a partial result: $name", ({ command }) => {
    const machine = filled();
    const before = readings(machine);
    let events = 0;
    machine.onEvents = () => {
      events += 1;
    };
    inParts(machine, command, () => {
      expect(readings(machine)).toEqual(before);
      expect(events).toBe(0);
    });
    expect(events).toBe(1);
    expect(machine.revision).toBe(before.revision + 1);
  });

  it("is split into small steps, whereas a small command takes one step", () => {
    const machine = filled();
    let before = workDone();
    inParts(machine, deleteAll, () => {
      for (const [, steps] of workSince(before)) expect(steps).toBeLessThanOrEqual(256);
      before = workDone();
    });
    expect(inParts(machine, deleteAll).parts).toBe(1);
    expect(inParts(machine, put("a", "1")).parts).toBe(1);
  });

  it("is abandoned when a snapshot replaces the state", () => {
    const machine = filled();
    machine.appliesInParts = true;
    const snapshot = machine.snapshot();
    machine.apply((machine.lastApplied + 1) as LogIndex, deleteAll);
    const restoration = machine.restore();
    for (let next = snapshot.next(65_536); next.length > 0; next = snapshot.next(65_536)) {
      for (const record of next) restoration.add(record);
    }
    restoration.finish(9_000 as LogIndex);
    expect([machine.keys, machine.lastApplied]).toEqual([4_500, 9_000]);
    applyNext(machine, put("a", "1"));
    expect(machine.keys).toBe(4_501);
  });
});

describe("the page files from before a large command", () => {
  /** Deletes most keys of file 1, and moves the others to a new file. */
  function emptyFirstFile(between: (machine: KvStateMachine) => void): PagedMachine {
    const paged = new PagedMachine({});
    const machine = filled(paged.machine);
    paged.checkpoint();
    inParts(machine, deleteAll, () => between(machine));
    applyNext(machine, encoded({ kind: "compact", revision: machine.revision }));
    while (machine.reclaim());
    paged.checkpoint();
    while (paged.clean());
    paged.checkpoint();
    return paged;
  }

  it("can be deleted as soon as the command has ended", () => {
    const { disk } = emptyFirstFile((machine) => machine.getByString(name(2_000)));
    expect(disk.files.has(1)).toBe(false);
  });

  it("stay for five seconds if a reader took a view during the command", () => {
    let view: ReturnType<KvStateMachine["view"]> | undefined;
    const paged = emptyFirstFile((machine) => {
      if (view !== undefined) return;
      for (let ticks = 0; ticks < 10; ticks++) machine.paged.tick();
      view = machine.view();
    });
    expect(paged.disk.files.has(1)).toBe(true);
    expect(text(view!.get(bytes(name(2_000)))!)).toBe("old");
    paged.settle();
    expect(paged.disk.files.has(1)).toBe(false);
  });
});
