import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { InvariantViolation } from "../../base/invariant.ts";
import { keyToString, stringToKey } from "./key-string.ts";

describe("keyToString and stringToKey", () => {
  it.each([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 16, 64, 4095, 4096, 4097, 20_000])(
    "round-trip a %i-byte key with one character per byte",
    (length) => {
      const key = Uint8Array.from({ length }, (_, i) => (i * 37 + length) & 0xff);
      const text = keyToString(key);
      expect(text).toBe(Buffer.from(key).toString("latin1"));
      expect(stringToKey(text)).toEqual(key);
    },
  );

  it.each([0, 1, 7, 8, 12, 13, 100])("convert a %i-byte subrange like a whole key", (length) => {
    const key = Uint8Array.from({ length: 130 }, (_, i) => 255 - i);
    expect(keyToString(key, 3, 3 + length)).toBe(keyToString(key.slice(3, 3 + length)));
  });

  it("preserve byte order", async () => {
    const key = fc.uint8Array({ maxLength: 20 });
    await fc.assert(
      fc.property(key, key, (a, b) => {
        const [left, right] = [keyToString(a), keyToString(b)];
        const order = left < right ? -1 : left > right ? 1 : 0;
        expect(order).toBe(Buffer.compare(a, b));
      }),
    );
  });

  it("throw on a character above U+00FF", () => {
    expect(() => stringToKey("a\u0100")).toThrow(InvariantViolation);
  });
});
