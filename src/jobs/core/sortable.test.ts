import * as fc from "fast-check";
import { expect, it } from "vitest";
import { numberAt, sortable } from "./sortable.ts";

it("sorts like the numbers, whatever follows, and decodes again", async () => {
  const number = fc.oneof(fc.nat(2_000), fc.maxSafeNat());
  await fc.assert(
    fc.property(number, number, fc.string(), (a, b, suffix) => {
      if (a < b) expect(sortable(a) + suffix < sortable(b)).toBe(true);
      expect(numberAt(`key/${sortable(a)}${suffix}`, 4)).toBe(a);
    }),
  );
});
