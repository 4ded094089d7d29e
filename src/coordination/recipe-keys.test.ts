import { describe, expect, it } from "vitest";
import { recipePrefix } from "./recipe-keys.ts";

describe("recipePrefix", () => {
  it.each([
    { name: "invoices", prefix: "_coordination/lock/invoices/" },
    { name: "a/b", prefix: "_coordination/lock/a%2Fb/" },
    { name: "ä %", prefix: "_coordination/lock/%C3%A4%20%25/" },
  ])("builds a readable prefix with slashes escaped: $name", ({ name, prefix }) => {
    expect(recipePrefix("lock", name)).toBe(prefix);
  });

  it("never returns a prefix that overlaps the prefix of another name", () => {
    const prefixes = ["a", "a/", "a/b", "ab", "a%2F"].map((name) => recipePrefix("lock", name));
    for (const one of prefixes) {
      expect(prefixes.filter((other) => other.startsWith(one))).toEqual([one]);
    }
  });

  it.each([
    { name: "", what: "must be a string, got an empty one" },
    { name: 7 as unknown as string, what: "must be a string, got number" },
    { name: "x".repeat(401), what: "is 401 bytes long when escaped; the limit is 400" },
    { name: "\ud800", what: "contains an unpaired surrogate" },
  ])("rejects an invalid name: $what", ({ name, what }) => {
    expect(() => recipePrefix("lock", name)).toThrow(what);
  });
});
