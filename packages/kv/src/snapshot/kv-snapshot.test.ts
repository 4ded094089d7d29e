import { encodeKvWrite, Slab } from "@d-engine/codec";
import { expect, it, onTestFinished, vi } from "vitest";
import { applyNext, bytes, machineWith, put } from "../../test/commands.js";
import { EventChunk } from "../history/event-chunk.js";
import { KvStateMachine } from "../kv-state-machine.js";

it("reads each event about once, however many pieces its revision takes (I12)", () => {
  const keys = 5_000;
  const machine = machineWith(...Array.from({ length: keys }, (_, at) => put(`k${at}`, "v")));
  const all = {
    kind: "deleteRange",
    key: bytes("k"),
    rangeEnd: bytes("l"),
    prevKv: false,
  } as const;
  applyNext(machine, encodeKvWrite(new Slab(), all));
  const reads = vi.spyOn(EventChunk.prototype, "event");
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
