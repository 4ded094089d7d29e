import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { escaped, jsonBytes, plainTextOf, visibleLine } from "./printable.ts";

describe("plainTextOf", () => {
  it.each([
    { name: "ASCII", bytes: "a b", plain: true },
    { name: "non-ASCII letters", bytes: "héllo 世界 🙂", plain: true },
    { name: "newlines and tabs", bytes: "a\n\tb", plain: true },
    { name: "a terminal escape sequence", bytes: "\u001b[2J", plain: false },
    { name: "a C1 control character", bytes: "\u009b2J", plain: false },
    { name: "a carriage return, which overwrites the line", bytes: "safe\rdanger", plain: false },
    { name: "a bidirectional override character", bytes: "a\u202eb", plain: false },
  ])("returns whether $name is plain text ($plain)", ({ bytes, plain }) => {
    expect(plainTextOf(Buffer.from(bytes)) !== undefined).toBe(plain);
  });
});

describe("escaped", () => {
  it.each([
    { bytes: Buffer.from("plain 世界"), shown: "plain 世界" },
    { bytes: Buffer.from("a\\b\n\t"), shown: "a\\\\b\\n\\t" },
    { bytes: Buffer.of(0, 0x61, 0xff), shown: "\\x00a\\xff" },
    { bytes: Buffer.of(), shown: "" },
  ])("escapes bytes as $shown", ({ bytes, shown }) => {
    expect(escaped(bytes)).toBe(shown);
  });

  it("maps different byte strings to different single lines without control characters", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 8 }), fc.uint8Array({ maxLength: 8 }), (a, b) => {
        expect(escaped(a)).not.toMatch(/\p{Control}/u);
        expect(escaped(a) === escaped(b)).toBe(Buffer.compare(a, b) === 0);
      }),
    );
  });
});

describe("visibleLine", () => {
  it("escapes invisible characters and backslashes, and keeps other text", () => {
    expect(visibleLine("é 世\n\\n\u200b\u00a0\u2028\u{e0041}")).toBe(
      String.raw`é 世\n\\n\u200b\u00a0\u2028\u{e0041}`,
    );
  });
});

describe("jsonBytes", () => {
  it("uses different field names for text and base64", () => {
    expect(jsonBytes("value", Buffer.from("é"))).toEqual({ value: "é" });
    expect(jsonBytes("value", Buffer.of(0xff))).toEqual({ valueBase64: "/w==" });
  });
});
