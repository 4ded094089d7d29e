import { describe, expect, it } from "vitest";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import { prefixSpan, watchSpanOf } from "./watch-span.ts";

const bytes = stringToKey;

describe("prefixSpan", () => {
  it.each([
    { prefix: "a", holds: ["a", "a\xff\xff"], not: ["b", "A", ""] },
    { prefix: "a\xff", holds: ["a\xff", "a\xff\xff\x00"], not: ["a\xfe", "b"] },
    { prefix: "\xff\xff", holds: ["\xff\xff", "\xff\xff\xffz"], not: ["\xff", "\xff\xfe"] },
    { prefix: "", holds: ["\x00", "a", "\xff\xff"], not: [] },
  ])("covers exactly the keys that start with $prefix", ({ prefix, holds, not }) => {
    const span = watchSpanOf(prefixSpan(bytes(prefix)), 10);
    if (span.kind !== "range") throw new Error("expected a prefix to become a range");
    const within = (key: string): boolean => span.from <= key && key < span.to;
    expect(holds.filter(within)).toEqual(holds);
    expect(not.filter(within)).toEqual([]);
  });
});

describe("prefixSpan with a Buffer", () => {
  it("does not modify the buffer", () => {
    const prefix = Buffer.from("k");
    expect(Buffer.from(prefixSpan(prefix).rangeEnd ?? []).toString()).toBe("l");
    expect(prefix.toString()).toBe("k");
  });
});

describe("watchSpanOf", () => {
  it.each([
    {
      name: "an empty key",
      span: { key: bytes(""), rangeEnd: undefined },
      message: /at least 1 byte/,
    },
    { name: "an empty range", span: { key: bytes("b"), rangeEnd: bytes("b") }, message: /greater/ },
    {
      name: "an inverted range",
      span: { key: bytes("b"), rangeEnd: bytes("a") },
      message: /greater/,
    },
    {
      name: "an oversized key",
      span: { key: bytes("12345678901"), rangeEnd: undefined },
      message: /at most 10 bytes .* got 11/,
    },
    {
      name: "an oversized range end",
      span: { key: bytes("1"), rangeEnd: bytes("12345678901") },
      message: /at most 10/,
    },
  ])("rejects $name", ({ span, message }) => {
    expect(() => watchSpanOf(span, 10)).toThrow(
      expect.objectContaining({ code: "INVALID_REQUEST", message: expect.stringMatching(message) }),
    );
  });
});
