import { describe, expect, it, vi } from "vitest";
import { applyNext, bytes, put, text } from "../../../../test/kv/commands.ts";
import { drawFrom, PagedMachine } from "../../../../test/kv/paged-machine.ts";
import type {
  KvQueryResult,
  SelectiveRangeQuery,
  SortTarget,
} from "../../../wire/codec/kv-command.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import type { InParts } from "../parts.ts";
import { compareHolds } from "../txn/compares.ts";

const everything = { key: bytes("a"), rangeEnd: bytes("z") };

/** Stores 60 values of 100 kB, which differ only late, and `smallKeys` empty ones. */
function onDisk(smallKeys = 0) {
  const draw = drawFrom(1);
  const paged = new PagedMachine({ cacheBytes: 256 * 1024 });
  const values = new Map<string, Buffer>();
  for (let at = 10; at < 70; at++) {
    const value = Buffer.alloc(100_000);
    value[250 + draw(100)] = draw(3);
    values.set(`k${at}`, value);
    applyNext(paged.machine, encodePut(new Slab(), bytes(`k${at}`), value));
  }
  for (let at = 0; at < smallKeys; at++) applyNext(paged.machine, put(`s${at}`, ""));
  paged.restart();
  const read = vi.spyOn(paged.machine.paged.pager, "readValue");
  /** Returns the result, and the number of values that each step has read. */
  const run = <Result>(parts: InParts<Result>) => {
    for (const reads: number[] = []; ; read.mockClear()) {
      const step = parts.next();
      reads.push(read.mock.calls.length);
      if (step.done) return { result: step.value, reads: reads.filter((count) => count > 0) };
    }
  };
  function* sorted(sortTarget: SortTarget, shape: Partial<SelectiveRangeQuery>): InParts<string[]> {
    const plain = { limit: 0, revision: 0, keysOnly: false, countOnly: false, descending: false };
    const query = {
      kind: "range",
      ...everything,
      ...plain,
      ...shape,
      selection: { sortTarget },
    } as const;
    const answer = paged.machine.queryInParts(query, 250_000);
    if (!("kind" in answer)) yield;
    const result: KvQueryResult = "kind" in answer ? answer : yield* answer;
    return result.kind === "range" ? result.entries.map(({ key }) => text(key)) : [];
  }
  return { paged, values, run, sorted };
}

describe("with large values on disk", () => {
  it.each(["modRevision", "key"] as const)(
    "a selection by %s reads only those that it returns",
    (target) => {
      const { run, sorted } = onDisk(1_000);
      expect(run(sorted(target, {}))).toEqual({ result: ["k10", "k11", "k12"], reads: [3] });
    },
  );

  it("a sort by value reads about 2 MiB per step, and compares whole values", () => {
    const { run, sorted, values } = onDisk();
    const { result, reads } = run(sorted("value", { keysOnly: true }));
    expect(result).toEqual([...values].sort(([, a], [, b]) => a.compare(b)).map(([key]) => key));
    expect(Math.max(...reads)).toBeLessThan(25);
  });

  it.each([
    ["greater", [21, 21, 18]],
    ["notEqual", []],
  ] as const)("a compare of a range with %s reads %j values per step", (result, reads) => {
    const { run, paged } = onDisk();
    const compare = {
      ...everything,
      target: "value",
      result,
      number: 0,
      value: bytes(""),
    } as const;
    expect(run(compareHolds(paged.store, compare))).toEqual({ result: true, reads });
  });
});
