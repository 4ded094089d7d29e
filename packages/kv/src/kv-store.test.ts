import { describe, expect, it } from "vitest";
import { KvStore } from "./kv-store.js";
import { type KvRecord, recordValue } from "./records/record.js";

const keys = 6_000;

/** The value that a revision writes: its number, repeated to a length that depends on it. */
function valueAt(revision: number): Buffer {
  return Buffer.alloc(revision % 50 === 0 ? 2_100 : revision % 400, `${revision} `);
}

function isIntact(record: KvRecord | undefined): boolean {
  return record === undefined || valueAt(record.modRevision).equals(recordValue(record));
}

describe("KvStore", () => {
  it("splits, merges and drops pages without changing records, events or earlier views", () => {
    const store = new KvStore();
    const model = new Map<string, number>();
    const views = [];
    let random = 1;
    for (let step = 1; step <= 60_000; step++) {
      random = (random * 48_271) % 2_147_483_647;
      const key = `${random % keys}`;
      // Phases of mostly puts alternate with phases of mostly deletes.
      if (step % 30_000 > 12_000 && step % 16 !== 0) {
        store.remove(key);
        model.delete(key);
      } else {
        const value = valueAt(store.revision + 1);
        store.set(key, value, 0, value.length);
        model.set(key, store.revision + 1);
      }
      store.commit();
      if (step % 500 === 0) store.history.compact(Math.max(1, store.revision - 2_000));
      if (step % 7_500 === 0) views.push({ state: store.snapshot(), expected: new Map(model) });
    }
    for (const { state, expected } of [...views, { state: store.present(), expected: model }]) {
      const found = new Map<string, number>();
      let damaged = 0;
      state.records.walk({ from: "0", to: "a" }, (key, record) => {
        found.set(key, record.modRevision);
        if (!isIntact(record) || !isIntact(state.records.get(key))) damaged++;
        return true;
      });
      const { history, revision } = state;
      history.visit(history.oldestEventRevision, revision + 1, ({ record, previous }) => {
        if (!isIntact(record) || !isIntact(previous)) damaged++;
        return true;
      });
      expect([damaged, found.size]).toEqual([0, expected.size]);
      expect([...expected].every(([key, revision]) => found.get(key) === revision)).toBe(true);
    }
  });
});
