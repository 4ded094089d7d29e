import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { TwinStore } from "../../src/simulator/twin/twin-store.ts";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import type { KvView } from "../../src/store/kv/kv-view.ts";
import { bytes, scanned } from "./commands.ts";
import {
  commandOf,
  keys,
  type Operation,
  operations,
  perform,
  prefixes,
  recordsOf,
} from "./operations.ts";
import { seenOutcome, shownRecords } from "./seen.ts";

/** Applies the operations to a new model. `outcome` belongs to the last one. */
function twinState(sequence: readonly Operation[]) {
  const twin = new TwinStore();
  const outcomes = sequence
    .map(commandOf)
    .map((command, at) => command && twin.apply(at + 1, command));
  return { revision: twin.revision, records: shownRecords(twin.records), outcome: outcomes.at(-1) };
}

describe("KvStateMachine against the reference model", () => {
  it("returns the same outcome for each command", async () => {
    await fc.assert(
      fc.property(fc.array(operations, { maxLength: 40 }), (sequence) => {
        const machine = new KvStateMachine();
        sequence.forEach((operation, i) => {
          const { outcome, revision } = twinState(sequence.slice(0, i + 1));
          const actual = perform(machine, operation);
          expect(actual && seenOutcome(actual)).toEqual(outcome);
          expect([machine.lastApplied, machine.revision]).toEqual([i + 1, revision]);
        });
      }),
      { numRuns: 300 },
    );
  });

  it("holds the same records and returns the same lookups and prefix scans", async () => {
    await fc.assert(
      fc.property(
        fc.array(operations, { maxLength: 1500, size: "max" }),
        fc.array(keys, { maxLength: 20 }),
        fc.array(prefixes, { maxLength: 20 }),
        (sequence, someKeys, somePrefixes) => {
          const machine = new KvStateMachine();
          for (const operation of sequence) perform(machine, operation);
          const { records } = twinState(sequence);
          const valueAt = (key: string) => {
            const record = records.find((candidate) => candidate.key === key);
            return record === undefined ? undefined : bytes(record.value);
          };

          expect(recordsOf(machine.view())).toEqual(records);
          expect(machine.keys).toBe(records.length);
          const size = records.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
          expect(machine.bytes).toBe(size);
          expect(machine.getMulti(someKeys.map(bytes))).toEqual(someKeys.map(valueAt));
          for (const prefix of somePrefixes) {
            const within = records.filter(({ key }) => key.startsWith(prefix));
            expect(scanned(machine, prefix)).toEqual(within.map((r) => `${r.key}=${r.value}`));
          }
        },
      ),
      { numRuns: 30 },
    );
  });

  it("preserves every past state for as long as a snapshot view of it is held", async () => {
    const marked = fc.record({ operation: operations, look: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(marked, { maxLength: 120, size: "max" }), (sequence) => {
        const machine = new KvStateMachine();
        const done: Operation[] = [];
        const held: { view: KvView; count: number }[] = [];
        for (const { operation, look } of sequence) {
          perform(machine, operation);
          done.push(operation);
          if (look) held.push({ view: machine.view(), count: done.length });
        }
        for (const { view, count } of held) {
          const past = twinState(done.slice(0, count));
          expect(recordsOf(view)).toEqual(past.records);
          expect([view.revision, view.lastApplied]).toEqual([past.revision, count]);
        }
      }),
      { numRuns: 60 },
    );
  });
});
