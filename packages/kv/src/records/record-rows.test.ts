import { describe, expect, it } from "vitest";
import { type KvRecord, nextRecord } from "./record.js";
import { RecordRows, type Row } from "./record-rows.js";

const record = (revision: number): KvRecord =>
  nextRecord(undefined, new ArrayBuffer(1), 0, 1, revision, 0);

describe("RecordRows", () => {
  it("reuses freed rows and freed pages", () => {
    const rows = new RecordRows();
    let highest = 0;
    for (let round = 0; round < 20; round++) {
      const taken = Array.from({ length: 1_000 }, (_, at) => rows.add(`${at}`, record(at + 1)));
      expect(new Set(taken).size).toBe(1_000);
      for (const [at, row] of taken.entries()) {
        expect([rows.key(row), rows.record(row)]).toEqual([`${at}`, record(at + 1)]);
        highest = Math.max(highest, row);
      }
      // Remove in a different order each round.
      for (let at = 0; at < 1_000; at++) rows.remove(taken[(at * (10 * round + 3)) % 1_000]!);
    }
    expect(highest).toBeLessThan(1_024);
  });

  it("reuses a page's freed rows while its other rows stay in use", () => {
    const rows = new RecordRows();
    const taken = Array.from({ length: 256 }, (_, at) => rows.add(`${at}`, record(1)));
    for (const row of taken.slice(0, 100)) rows.remove(row);
    const again = Array.from({ length: 100 }, (_, at) => rows.add(`new ${at}`, record(2)));
    expect(new Set(again)).toEqual(new Set(taken.slice(0, 100)));
    expect(taken.slice(100).map((row) => rows.key(row))).toEqual(
      Array.from({ length: 156 }, (_, at) => `${at + 100}`),
    );
  });

  it("keeps a snapshot view unchanged when its rows are overwritten or reused", () => {
    const rows = new RecordRows();
    const taken = Array.from({ length: 600 }, (_, at) => rows.add(`${at}`, record(1)));
    const first = rows.view();
    for (const row of taken.slice(0, 300)) rows.set(row, record(2));
    const second = rows.view();
    for (const row of taken.slice(200)) rows.remove(row);
    for (let at = 0; at < 400; at++) rows.add("another", record(3));
    const seen = (reader: typeof first, row: Row) => [
      reader.key(row),
      reader.record(row).modRevision,
    ];
    for (const [at, row] of taken.entries()) {
      expect(seen(first, row)).toEqual([`${at}`, 1]);
      expect(seen(second, row)).toEqual([`${at}`, at < 300 ? 2 : 1]);
    }
  });
});
