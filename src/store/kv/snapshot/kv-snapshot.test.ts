import { expect, it, onTestFinished, vi } from "vitest";
import { applyNext, bytes, machineWith, put } from "../../../../test/kv/commands.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { EventCell } from "../history/event-cell.ts";
import { KvStateMachine } from "../kv-state-machine.ts";

it("reads each event about once, even if its revision spans many pages", () => {
  const keys = 5_000;
  const machine = machineWith(...Array.from({ length: keys }, (_, at) => put(`k${at}`, "v")));
  const all = {
    kind: "deleteRange",
    key: bytes("k"),
    rangeEnd: bytes("l"),
    prevKv: false,
  } as const;
  applyNext(machine, encodeKvWrite(new Slab(), all));
  const reads = vi.spyOn(EventCell.prototype, "event");
  onTestFinished(() => reads.mockRestore());
  const snapshot = machine.snapshot();
  const pieces = [];
  for (let next = snapshot.next(8_000); next.length > 0; next = snapshot.next(8_000))
    pieces.push(next);
  expect(reads.mock.calls.length).toBeGreaterThanOrEqual(2 * keys);
  expect(reads.mock.calls.length).toBeLessThanOrEqual(2 * keys + pieces.length);

  const copy = new KvStateMachine();
  const restoration = copy.restore();
  for (const record of pieces.flat()) restoration.add(record);
  restoration.finish(machine.lastApplied);
  expect(copy.stateHash()).toBe(machine.stateHash());
});

it("stores each value once, whether it is current or only in the history", () => {
  const value = (at: number): string => `value ${at} `.padEnd(40, ".");
  const machine = machineWith(
    ...Array.from({ length: 30 }, (_, at) => put(`k${at % 7}`, value(at))),
  );
  const records = machine.snapshot().next(1_000_000);
  const text = Buffer.concat(records.map((record) => record.value)).toString("latin1");
  for (let at = 0; at < 30; at++) expect(text.split(value(at))).toHaveLength(2);
  expect(machine.snapshotRecords).toBe(7 + 30);
  expect(records.length - machine.snapshotRecords).toBeLessThan(5);
});
