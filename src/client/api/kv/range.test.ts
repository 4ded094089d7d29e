import { describe, expect, it } from "vitest";
import { type RangeOptions, rangeQuery, toRangeResult } from "./range.ts";

const prefix = { prefix: "a/" };
const answer = { kind: "range", entries: [], count: 3, more: false, revision: 7 } as const;

describe("rangeQuery", () => {
  it("omits the selection field unless it is needed, because older nodes do not support it", () => {
    expect(rangeQuery(prefix, { limit: 2, orderBy: "key" })).not.toHaveProperty("selection");
    const options = { orderBy: "createRevision", maxCreateRevision: 0 } as const;
    expect(rangeQuery(prefix, options).selection).toEqual({
      sortTarget: "createRevision",
      maxCreateRevision: 0,
    });
    expect(rangeQuery(prefix, { minModRevision: 5 }).selection).toEqual({
      sortTarget: "key",
      minModRevision: 5,
    });
  });

  it.each([
    { name: "an unknown sort order", options: { orderBy: "size" } as unknown as RangeOptions },
    { name: "a negative revision filter", options: { minCreateRevision: -1 } },
    { name: "a fractional revision filter", options: { maxModRevision: 1.5 } },
  ])("rejects $name", ({ options }) => {
    expect(() => rangeQuery(prefix, options)).toThrow(/must be an integer|must be one of/);
  });
});

describe("toRangeResult", () => {
  it("throws if the node ignored the sort order or revision filters", () => {
    const query = rangeQuery(prefix, { minModRevision: 5 });
    expect(() => toRangeResult(query, answer)).toThrow(/upgrade it/);
    expect(toRangeResult(query, { ...answer, selected: true })).toMatchObject({ count: 3 });
    expect(toRangeResult(rangeQuery(prefix), answer)).toMatchObject({ revision: 7 });
  });
});
