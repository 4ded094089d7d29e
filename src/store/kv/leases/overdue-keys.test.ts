import { describe, expect, it, vi } from "vitest";
import { drawFrom } from "../../../../test/kv/paged-machine.ts";
import { KvStore } from "../kv-store.ts";
import { DeadlineBounds } from "./deadline-bounds.ts";
import { overdueKeys } from "./overdue-keys.ts";

const nameOf = (at: number) => String(at).padStart(5, "0");

function set(store: KvStore, at: number, lease: number, bytes = 0): void {
  store.set(nameOf(at), new Uint8Array(bytes), 0, bytes, lease);
  store.commit();
}

describe("a search for overdue keys", () => {
  it.each([1, 2, 3])("finds exactly those of its range and clock: seed %i", (seed) => {
    const draw = drawFrom(seed);
    const store = new KvStore();
    const { leases } = store;
    const model = new Map<number, { id: number; deadlineMs: number; wallClock?: true }>();
    const write = (at: number): void => {
      const [kind, ms] = [draw(5), 1 + draw(1 + draw(60))];
      const lease = kind < 2 ? leases.grantUntil(ms) : kind < 4 ? leases.grantOwn(ms) : undefined;
      set(store, at, lease?.id ?? 0);
      if (lease === undefined) model.delete(at);
      else model.set(at, lease);
    };
    for (let at = 0; at < 3_000; at++) write(at);
    for (let round = 0; round < 80; round++) {
      for (let left = draw(30); left > 0; left--) write(draw(1_000));
      const from = draw(600);
      const to = from + draw(400);
      const query = { wallClock: draw(2) === 0, nowMs: draw(50), keysMax: 1 + draw(300) };
      const due = new Map<number, number>();
      for (const [at, { id, deadlineMs, wallClock = false }] of model)
        if (at >= from && at < to && wallClock === query.wallClock && deadlineMs <= query.nowMs)
          due.set(id, at);
      for (let isComplete = false; !isComplete;) {
        const stopsAt = () => draw(20) === 0;
        const found = overdueKeys(store, [{ from: nameOf(from), to: nameOf(to) }], {
          ...query,
          stopsAt,
        });
        // The removal may fail, and the next search must then find the same keys.
        if (draw(4) === 0) continue;
        for (const { id } of found.leases) {
          expect(model.delete(due.get(id)!)).toBe(true);
          set(store, due.get(id)!, 0);
          due.delete(id);
        }
        isComplete = found.isComplete;
      }
      expect([...due]).toEqual([]);
    }
  });

  it("examines a large range in steps, and only once", () => {
    const store = new KvStore();
    for (let at = 0; at < 2_000; at++)
      set(store, at, at < 1_000 ? 0 : store.leases.grantUntil(1).id);
    const query = { wallClock: true, nowMs: 1, keysMax: 400 };
    const search = () => overdueKeys(store, [{ from: "", to: nameOf(1_000) }], query).isComplete;
    expect([search(), search(), search()]).toEqual([false, false, true]);
    const walk = vi.spyOn(store.records, "walk");
    expect(search()).toBe(true);
    expect(walk).not.toHaveBeenCalled();
  });

  it("never skips a due key after its segments have been joined", () => {
    const draw = drawFrom(1);
    const bounds = new DeadlineBounds(8);
    const deadlines = Array.from({ length: 50 }, () => draw(100));
    for (let round = 0; round < 500; round++) {
      const [from, length, at] = [draw(50), draw(6), draw(50)];
      const earliestMs = Math.min(...deadlines.slice(from, from + length));
      bounds.set({ from: nameOf(from), to: nameOf(from + length) }, earliestMs);
      expect(bounds.size).toBeLessThanOrEqual(8);
      expect(bounds.firstDue({ from: nameOf(at), to: "z" }, deadlines[at]!)?.from).toBe(nameOf(at));
    }
  });
});

it("an expire command covers at most 2 MiB, or one lease", () => {
  const store = new KvStore();
  for (const [at, bytes] of [3e6, 1e6, 1e6, 1e6].entries())
    set(store, at, store.leases.grantOwn(1).id, bytes);
  const first = store.leases.expiredAt(1)!.leases;
  expect(first).toHaveLength(1);
  expect(store.leases.expiredAt(1, undefined, undefined, first[0])!.leases).toHaveLength(2);
});
