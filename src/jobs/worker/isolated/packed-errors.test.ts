import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { describeError, failedChild, failedStepOf, isPermanent } from "../../api/job-errors.ts";
import { packError, unpackError } from "./packed-errors.ts";

const sent = (thrown: unknown) => unpackError(structuredClone(packError(thrown)));

describe("an error from another thread", () => {
  it.each([
    { name: "an EngineError", thrown: new EngineError("RATE_LIMITED", "a", { retryAfterMs: 5 }) },
    { name: "an AggregateError", thrown: new AggregateError([new EngineError("CLOSED", "b")]) },
    { name: "a DOMException", thrown: AbortSignal.abort().reason },
    { name: "a string", thrown: "text" },
    { name: "undefined", thrown: undefined },
  ])("is stored as it would be inline: $name", ({ thrown }) => {
    expect(describeError(sent(thrown))).toEqual(describeError(thrown));
    expect({ ...Object(sent(thrown)) }).toEqual({ ...Object(thrown) });
  });

  it("keeps the marks of a failed child", () => {
    const error = sent(failedChild("7", { name: "Error", message: "a" }, "resize"));
    expect([isPermanent(error), failedStepOf(error)]).toEqual([true, "resize"]);
  });

  it("survives a cycle of causes and a getter that throws", () => {
    const error = Object.defineProperty(new Error("a"), "code", { get: () => expect.fail() });
    Object.assign(error, { cause: error, again: error });
    expect(sent(error)).toMatchObject({ message: "a", cause: { message: "a" } });
  });
});
