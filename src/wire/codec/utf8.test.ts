import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CodecError } from "./codec-error.ts";
import { bytesToUtf8, utf8Size, utf8ToBytes } from "./utf8.ts";

describe("utf8ToBytes and bytesToUtf8", () => {
  it("match TextEncoder and round-trip any string", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: "binary", maxLength: 200 }), (text) => {
        const bytes = utf8ToBytes(text);
        expect(bytes).toEqual(new TextEncoder().encode(text));
        expect(utf8Size(text, "text")).toBe(bytes.length);
        expect(bytesToUtf8(bytes)).toBe(text);
      }),
    );
  });

  it.each(["\ud800", "a\udc00", "\udbffx", "\udc00\ud800", "\ud800\ud800\udc00"])(
    "reject lone surrogates: %j",
    (text) => {
      expect(() => utf8ToBytes(text, "AddNode.address")).toThrow(CodecError);
      expect(() => utf8ToBytes(text, "AddNode.address")).toThrow(/^AddNode.address: lone surrog/);
    },
  );

  it("keep a byte order mark", () => {
    expect(bytesToUtf8(utf8ToBytes("\ufeffa"))).toBe("\ufeffa");
  });

  it("name the field that has an invalid byte", () => {
    expect(() => bytesToUtf8(Uint8Array.of(0x61, 0xc3, 0xa9, 0xff), "AddNode.address")).toThrow(
      "AddNode.address: not UTF-8",
    );
  });
});
