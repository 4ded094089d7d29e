import { describe, expect, it } from "vitest";
import { workDone, workSince } from "../../../base/work.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import type { Compare } from "../../../wire/codec/kv-command.ts";
import { KvStore } from "../kv-store.ts";
import { runToCompletion } from "../parts.ts";
import { compareHolds } from "./compares.ts";

const value = new Uint8Array(1);
const span = { key: stringToKey("p/"), rangeEnd: stringToKey("p0") };

function put(store: KvStore, key: string): void {
  store.set(key, value, 0, 1);
  store.commit();
}

/**
 * Builds a store with one revision per key, in which the last five keys are written twice and two
 * others are deleted.
 */
function storeOf(keys: number): KvStore {
  const store = new KvStore();
  for (let at = 0; at < keys; at++) put(store, `p/${at}`);
  for (let at = keys - 5; at < keys; at++) put(store, `p/${at}`);
  for (const key of ["p/1", "p/2"]) {
    store.remove(key);
    store.commit();
  }
  put(store, "q/other");
  return store;
}

describe("a compare over a range", () => {
  it("agrees with comparing each key, whichever shortcut it takes", () => {
    const store = storeOf(30);
    put(store, "p/7");
    const records: { version: number; createRevision: number; modRevision: number }[] = [];
    store.records.walk({ from: "p/", to: "p0" }, (_, record) => records.push(record) > 0);
    const holds = {
      equal: (a: number, b: number) => a === b,
      notEqual: (a: number, b: number) => a !== b,
      greater: (a: number, b: number) => a > b,
      less: (a: number, b: number) => a < b,
    };
    for (const target of ["version", "createRevision", "modRevision"] as const) {
      for (const result of ["equal", "notEqual", "greater", "less"] as const) {
        for (let number = 0; number <= store.revision + 1; number++) {
          const compare: Compare = { ...span, target, result, number, value };
          const expected = records.every((record) => holds[result](record[target], number));
          expect([compare, runToCompletion(compareHolds(store, compare))]).toEqual([
            compare,
            expected,
          ]);
        }
      }
    }
  });

  it.each([
    { name: "all keys exist", target: "version", result: "greater", back: undefined },
    { name: "no key was written since a revision", target: "modRevision", result: "less", back: 3 },
    {
      name: "no key was created since a revision",
      target: "createRevision",
      result: "less",
      back: 6,
    },
  ] as const)("does the same small amount of work for any number of keys: $name", (given) => {
    const { target, result, back } = given;
    const steps = [1_000, 20_000].map((keys) => {
      const store = storeOf(keys);
      const number = back === undefined ? 0 : store.revision - back + 1;
      const before = workDone();
      expect(runToCompletion(compareHolds(store, { ...span, target, result, number, value }))).toBe(
        true,
      );
      return workSince(before).reduce((sum, [, done]) => sum + done, 0);
    });
    expect(steps[0]).toBeLessThan(10);
    expect(steps[1]).toBe(steps[0]);
  });
});
