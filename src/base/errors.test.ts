import { describe, expect, it } from "vitest";
import { ENGINE_ERRORS, EngineError, type EngineErrorCode, isEngineError } from "./errors.ts";
import { nodeId } from "./ids.ts";

describe("EngineError", () => {
  it.each(Object.keys(ENGINE_ERRORS) as EngineErrorCode[])(
    "derives the outcome of %s from its code",
    (code) => {
      const error = new EngineError(code, "what, where and which bound");
      expect(error).toMatchObject({
        name: "EngineError",
        code,
        outcome: ENGINE_ERRORS[code].outcome,
      });
      expect(isEngineError(error, code)).toBe(true);
    },
  );

  it("marks an outcome as unknown only for codes whose write may still take effect", () => {
    const unknown = Object.entries(ENGINE_ERRORS).filter(([, e]) => e.outcome === "unknown");
    expect(unknown.map(([code]) => code).sort()).toEqual([
      "INVALID_RESPONSE",
      "OUTCOME_UNKNOWN",
      "STORAGE_IO_ERROR",
    ]);
  });

  it("carries a cause, leader hint, retry delay and outcome override", () => {
    const cause = new Error("below");
    const leader = { leaderId: nodeId(2), address: "b:1" };
    const options = { cause, leader, retryAfterMs: 5, outcome: "rejected" } as const;
    expect(new EngineError("OUTCOME_UNKNOWN", "m", options)).toMatchObject(options);
  });

  it("supports instanceof for errors from another copy of the package, except against a subclass", () => {
    const other = Object.assign(new Error("m"), { name: "EngineError", code: "CLOSED" });
    class Narrow extends EngineError {}
    expect([other instanceof EngineError, other instanceof Narrow]).toEqual([true, false]);
    expect(new Narrow("CLOSED", "m")).toBeInstanceOf(Narrow);
    expect(new Error("m")).not.toBeInstanceOf(EngineError);
  });

  it("has no cause when none was given", () => {
    expect("cause" in new EngineError("CLOSED", "m")).toBe(false);
  });
});

describe("isEngineError", () => {
  it("recognizes errors from another copy of the package by name and code", () => {
    const foreign = Object.assign(new Error("m"), { name: "EngineError", code: "NOT_LEADER" });
    expect(isEngineError(foreign)).toBe(true);
    expect(isEngineError(foreign, "NOT_LEADER")).toBe(true);
    expect(isEngineError(foreign, "CLOSED")).toBe(false);
  });

  it.each([
    { name: "a plain Error", value: new Error("m") },
    { name: "an error with an unrelated code", value: Object.assign(new Error(), { code: "EIO" }) },
    { name: "a plain object", value: { name: "EngineError", code: "CLOSED" } },
    { name: "undefined", value: undefined },
  ])("returns false for $name", ({ value }) => {
    expect(isEngineError(value)).toBe(false);
  });
});
