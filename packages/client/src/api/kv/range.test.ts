import { describe, expect, it } from "vitest";
import { type RangeOptions, rangeAnswer, rangeQuery } from "./range.js";

const prefix = { prefix: "a/" };
const answer = { kind: "range", entries: [], count: 3, more: false, revision: 7 } as const;

describe("rangeQuery", () => {
  it("asks older nodes for nothing that they do not know, unless it is wanted", () => {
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
    { name: "an order that is none", options: { orderBy: "size" } as unknown as RangeOptions },
    { name: "a bound below 0", options: { minCreateRevision: -1 } },
    { name: "a bound that is no revision", options: { maxModRevision: 1.5 } },
  ])("refuses $name", ({ options }) => {
    expect(() => rangeQuery(prefix, options)).toThrow(/must be an integer|is one of/);
  });
});

describe("rangeAnswer", () => {
  it("is no answer when a node has passed over the order or the bounds", () => {
    const query = rangeQuery(prefix, { minModRevision: 5 });
    expect(() => rangeAnswer(query, answer)).toThrow(/upgrade it/);
    expect(rangeAnswer(query, { ...answer, selected: true })).toMatchObject({ count: 3 });
    expect(rangeAnswer(rangeQuery(prefix), answer)).toMatchObject({ revision: 7 });
  });
});
