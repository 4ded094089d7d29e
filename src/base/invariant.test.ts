import { describe, expect, it } from "vitest";
import { assertNever, InvariantViolation, invariant } from "./invariant.ts";

describe("invariant", () => {
  it("does not build the message if the condition holds", () => {
    invariant(true, () => {
      throw new Error("the message should not have been built");
    });
  });

  it.each(["plain", () => "made"])(
    "throws InvariantViolation if the condition fails",
    (message) => {
      expect(() => invariant(false, message)).toThrow(InvariantViolation);
      expect(() => invariant(false, message)).toThrow(/plain|made/);
    },
  );
});

describe("assertNever", () => {
  it("includes the unexpected value in its message", () => {
    expect(() => assertNever({ kind: "new" } as never)).toThrow('{"kind":"new"}');
  });
});
