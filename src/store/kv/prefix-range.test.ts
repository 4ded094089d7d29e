import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { keys, prefixes } from "../../../test/kv/operations.ts";
import { keyToString } from "../../wire/codec/key-string.ts";
import { aboveEveryByte, prefixRange, shortSpan, spanRange } from "./prefix-range.ts";

const inside = (key: string, prefix: string, after?: string): boolean => {
  const { from, to } = prefixRange(prefix, after);
  return key >= from && key < to;
};

describe("prefixRange", () => {
  it.each([
    { name: "the prefix itself", prefix: "ab", key: "ab", holds: true },
    { name: "the prefix plus 0x00", prefix: "ab", key: "ab\0", holds: true },
    {
      name: "the prefix plus many 0xff bytes",
      prefix: "ab",
      key: `ab${"\xff".repeat(4094)}`,
      holds: true,
    },
    { name: "the next prefix", prefix: "ab", key: "ac", holds: false },
    { name: "a shorter key", prefix: "ab", key: "a", holds: false },
    { name: "a longer key that sorts earlier", prefix: "ab", key: "aa\xff", holds: false },
    { name: "a key under the prefix 0xff", prefix: "\xff", key: "\xff\xff", holds: true },
    {
      name: "a key under the highest prefix",
      prefix: "\xff\xff",
      key: "\xff\xff\xff",
      holds: true,
    },
    { name: "a shorter 0xff", prefix: "\xff\xff", key: "\xff", holds: false },
    { name: "the successor of a prefix ending in 0xff", prefix: "a\xff", key: "b", holds: false },
    {
      name: "a key just below a prefix ending in 0xff",
      prefix: "a\xff",
      key: "a\xfe\xff",
      holds: false,
    },
    { name: "0x80 under 0x7f", prefix: "\x7f", key: "\x80", holds: false },
    { name: "the smallest key with an empty prefix", prefix: "", key: "\0", holds: true },
    {
      name: "the largest key with an empty prefix",
      prefix: "",
      key: "\xff".repeat(4096),
      holds: true,
    },
  ])("decides whether a key is in the range: $name", ({ prefix, key, holds }) => {
    expect(inside(key, prefix)).toBe(holds);
  });

  it("contains exactly the keys that have the prefix and sort after the given key", async () => {
    const afters = fc.option(keys, { nil: undefined });
    await fc.assert(
      fc.property(keys, prefixes, afters, (key, prefix, after) => {
        const expected = key.startsWith(prefix) && (after === undefined || key > after);
        expect(inside(key, prefix, after)).toBe(expected);
      }),
      { numRuns: 3000 },
    );
  });
});

it("truncates an oversized range start and still excludes the longest valid key that sorts before it", () => {
  const longest = new Uint8Array(65_536);
  const { from, to } = spanRange(
    shortSpan({ key: new Uint8Array(100_000), rangeEnd: new Uint8Array(0) }),
  );
  expect([from.length, to]).toEqual([65_537, aboveEveryByte]);
  expect(keyToString(longest) < from).toBe(true);
});
