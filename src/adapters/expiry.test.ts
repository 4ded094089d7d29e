import { expect, it } from "vitest";
import { expiryAt } from "./expiry.ts";

it("rounds an end time up, and takes one that no Date holds for never", () => {
  expect(expiryAt(999.5)).toEqual({ expiresAt: new Date(1_000) });
  expect(expiryAt(Number.POSITIVE_INFINITY)).toEqual({});
});
