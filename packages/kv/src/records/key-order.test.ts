import { workDone, workSince } from "@d-engine/core";
import { describe, expect, it } from "vitest";
import { aboveEveryByte } from "../prefix-range.js";
import { KeyOrder } from "./key-order.js";
import type { OrderedRows } from "./ordered-rows.js";

const everything = { from: "", to: aboveEveryByte };
const keyOf = (row: number) => String((row * 7_919) % 10_000).padStart(5, "0");

function keysIn(rows: OrderedRows, range = everything): string[] {
  const keys: string[] = [];
  rows.walk(range, (key, row) => {
    expect(keyOf(row)).toBe(key);
    return keys.push(key) > 0;
  });
  const back: string[] = [];
  rows.walkBack(range, (key) => back.push(key) > 0);
  expect(back.reverse()).toEqual(keys);
  return keys;
}

describe("KeyOrder", () => {
  it("keeps keys ordered across inserts and removals, in the index and in every snapshot view", () => {
    const order = new KeyOrder();
    const views: (readonly [OrderedRows, readonly string[]])[] = [];
    const there = new Set<number>();
    for (let step = 0; step < 24_000; step++) {
      // Alternate between growing to thousands of keys and shrinking to a few.
      const row = (step * 31 + (step >> 4)) % 10_000;
      const isGrowing = Math.floor(step / 8_000) % 2 === 0;
      if (isGrowing && !there.has(row)) order.add(keyOf(row), row);
      if (!isGrowing && there.has(row)) order.remove(keyOf(row));
      if (isGrowing) there.add(row);
      else there.delete(row);
      if (step % 2_000 > 0) continue;
      const expected = [...there].map(keyOf).sort();
      // Compare as one string: comparing thousands of elements is slow.
      expect(keysIn(order.present).join()).toBe(expected.join());
      views.push([order.view(), expected]);
    }
    for (const [view, expected] of views) expect(keysIn(view).join()).toBe(expected.join());
  });

  it("refills an order that has become empty, without changing its snapshot views", () => {
    const order = new KeyOrder();
    const views = [];
    for (let row = 0; row < 9; row++) {
      order.add(keyOf(row), row);
      expect(keysIn(order.present)).toEqual([keyOf(row)]);
      if (row % 3 === 1) views.push(order.view());
      order.remove(keyOf(row));
      if (row % 3 === 2) views.push(order.view());
    }
    expect(views.map((view) => keysIn(view).join())).toEqual(
      [1, 4, 7].flatMap((row) => [keyOf(row), ""]),
    );
  });

  it("walks a range, including across leaves and past both ends", () => {
    const order = new KeyOrder();
    expect(keysIn(order.present)).toEqual([]);
    const all = Array.from({ length: 2_000 }, (_, row) => keyOf(row)).sort();
    for (let row = 0; row < 2_000; row++) order.add(keyOf(row), row);
    for (const [from, to] of [
      ["", "00000"],
      ["", all[256]!],
      [all[255]!, all[257]!],
      [all[700]!, all[700]!],
      [all[1_999]!, aboveEveryByte],
      ["a", "b"],
    ] as const) {
      const expected = all.filter((key) => key >= from && key < to);
      expect(keysIn(order.present, { from, to })).toEqual(expected);
    }
    for (const key of all) expect(keyOf(order.present.find(key)!)).toBe(key);
    expect(["", "0000", "99999x"].map((key) => order.present.find(key))).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  it("uses few tree leaves for few keys, and fills the leaves when keys are inserted in order", () => {
    const order = new KeyOrder();
    const sorted = Array.from({ length: 10_000 }, (_, row) => row).sort((a, b) =>
      keyOf(a) < keyOf(b) ? -1 : 1,
    );
    for (const row of sorted) order.add(keyOf(row), row);
    expect(order.leaves).toBe(Math.ceil(10_000 / 256));
    for (const [at, row] of sorted.entries()) if (at % 100 > 0) order.remove(keyOf(row));
    expect(keysIn(order.present)).toHaveLength(100);
    expect(order.leaves).toBe(1);
    for (const row of sorted.filter((_, at) => at % 100 === 0)) order.remove(keyOf(row));
    expect([order.leaves, keysIn(order.present)]).toEqual([0, []]);
  });
});

describe("OrderedRows.count", () => {
  it("counts a range correctly, in the index and in every snapshot view, as branches split and merge", () => {
    const order = new KeyOrder();
    const there = new Set<number>();
    const views: (readonly [OrderedRows, Set<number>])[] = [];
    expectRows(order.present, there);
    for (let step = 0; step < 160_000; step++) {
      // Insert in shuffled order first, then in sorted order.
      const row = step < 80_000 ? (step * 7_919) % 100_003 : step + 40_000;
      order.add(longKeyOf(row), row);
      there.add(row);
      if (step % 50_000 === 49_999) views.push([order.view(), new Set(there)]);
    }
    expectRows(order.present, there);
    views.push([order.view(), new Set(there)]);
    for (const row of [...there]) {
      if (row % 1_000 === 7) continue;
      order.remove(longKeyOf(row));
      there.delete(row);
    }
    expectRows(order.present, there);
    expect(order.leaves).toBeLessThan(10);
    for (const [view, rows] of views) expectRows(view, rows);
  });

  it("counts keys without visiting them, and visits only the keys that it returns", () => {
    const order = new KeyOrder();
    for (let row = 0; row < 10_000; row++) order.add(keyOf(row), row);
    const before = workDone();
    expect(order.present.count(everything)).toBe(10_000);
    expect(workSince(before)).toEqual([]);
    let left = 10;
    order.present.walk(everything, () => --left > 0);
    expect(workSince(before)).toEqual([["reading keys", 10]]);
  });

  it("leaves a snapshot view unchanged when two of the view's leaves merge", () => {
    const order = new KeyOrder();
    const inOrder = (row: number) => String(row).padStart(5, "0");
    const keysOf = (rows: OrderedRows): string[] => {
      const keys: string[] = [];
      rows.walk(everything, (key) => keys.push(key) > 0);
      return keys;
    };
    for (let row = 0; row < 512; row++) order.add(inOrder(row), row);
    // Set up two leaves that are almost sparse enough to merge.
    for (let row = 0; row < 512; row++) {
      if ((row >= 60 && row < 256) || row >= 320) order.remove(inOrder(row));
    }
    const leavesBefore = order.leaves;
    const view = order.view();
    const keys = keysOf(view);
    order.remove(inOrder(319));
    expect(order.leaves).toBeLessThan(leavesBefore);
    expect(keysOf(view)).toEqual(keys);
  });
});

const longKeyOf = (row: number) => String(row).padStart(6, "0");

/** Checks full walks in both directions, and the counts between several bounds. */
function expectRows(rows: OrderedRows, expected: ReadonlySet<number>): void {
  const sorted = [...expected].sort((a, b) => a - b);
  const walked: number[] = [];
  rows.walk(everything, (_, row) => walked.push(row) > 0);
  expect(walked.join()).toBe(sorted.join());
  const back: number[] = [];
  rows.walkBack(everything, (_, row) => back.push(row) > 0);
  expect(back.reverse().join()).toBe(sorted.join());
  const bounds = [-1, 0, 7, 333, 40_000, 99_999, 150_000, 999_999];
  for (const from of bounds) {
    for (const to of bounds) {
      const range = { from: from < 0 ? "" : longKeyOf(from), to: to < 0 ? "" : longKeyOf(to) };
      const count = sorted.filter((row) => row >= from && row < to).length;
      expect(rows.count(range)).toBe(count);
    }
  }
}
