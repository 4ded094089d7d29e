import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isEngineError } from "../../base/errors.ts";
import type { Bytes } from "./client-types.ts";
import { toBytes, toText } from "./to-bytes.ts";

describe("toBytes", () => {
  it("encodes a string as UTF-8 that toText decodes", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: "grapheme" }), (text) => {
        expect(Buffer.from(toBytes(text, "key")).equals(Buffer.from(text, "utf8"))).toBe(true);
        expect(toText(toBytes(text, "key"), "value")).toBe(text);
      }),
    );
  });

  it("returns a byte array without copying it", () => {
    const bytes = Uint8Array.of(0, 255);
    expect(toBytes(bytes, "key")).toBe(bytes);
  });

  it.each([
    { name: "a lone high surrogate", value: "a\ud800" },
    { name: "a lone low surrogate", value: "\udc00z" },
    { name: "a number", value: 7 },
    { name: "null", value: null },
    { name: "undefined", value: undefined },
  ])("rejects $name and names the argument", ({ value }) => {
    const attempt = () => toBytes(value as Bytes, "key");
    expect(attempt).toThrow(/^key /);
    expect(attempt).toThrow(expect.objectContaining({ code: "INVALID_REQUEST" }));
  });
});

describe("toText", () => {
  it("keeps a byte order mark", () => {
    expect(toText(Uint8Array.of(0xef, 0xbb, 0xbf, 0x61), "value")).toBe("\ufeffa");
  });

  it("rejects invalid UTF-8 instead of substituting characters", () => {
    try {
      toText(Uint8Array.of(0x61, 0xff), "the value");
      expect.unreachable();
    } catch (error) {
      expect(isEngineError(error, "INVALID_RESPONSE")).toBe(true);
      expect(error).toMatchObject({ outcome: "rejected" });
    }
  });
});
