import { describe, expect, it } from "vitest";
import { describeError, PermanentFailure } from "./job-errors.ts";

const coded = (error: Error, code: unknown): Error => Object.assign(error, { code });
const causedBy = (cause: unknown): Error => new PermanentFailure("outer", { cause });
const details = (error: unknown) => describeError(error).stack?.match(/^(Code|Caused by): .*/gm);
const fail = (): never => {
  throw new Error("from a getter");
};

describe("describeError", () => {
  it("appends the code and the chain of causes to the stack", () => {
    const refused = coded(new Error("connect\nrefused"), "ECONNREFUSED");
    const error = coded(causedBy(new TypeError("fetch failed", { cause: refused })), 550);
    expect(describeError(error).stack).toMatch(/: outer\n +at /);
    expect(details(error)).toEqual([
      "Code: 550",
      "Caused by: TypeError: fetch failed",
      "Caused by: Error [ECONNREFUSED]: connect refused",
    ]);
  });

  it.each([
    { cause: "busy", texts: ["busy"] },
    { cause: { status: 503 }, texts: ["{ status: 503 }"] },
    {
      cause: new AggregateError([new Error("v6"), new Error("v4")]),
      texts: ["AggregateError", "Error: v6", "Error: v4"],
    },
  ])("describes a cause as $texts", ({ cause, texts }) => {
    expect(details(causedBy(cause))).toEqual(texts.map((text) => `Caused by: ${text}`));
  });

  it("has a stack only if there is something to put in it", () => {
    expect(describeError("text")).toEqual({ name: "Error", message: "text" });
    expect(describeError({ message: "no", code: "E1" }).stack).toBe("Error: no\nCode: E1");
  });

  it("lists each cause of a cycle once", () => {
    const inner = new Error("inner");
    inner.cause = causedBy(inner);
    expect(details(inner.cause)).toEqual(["Caused by: Error: inner"]);
  });

  it("keeps the rest of an error whose getters throw", () => {
    const throwing = { get: fail };
    const error = Object.defineProperties(new Error("kept"), {
      cause: throwing,
      code: throwing,
      errors: throwing,
    });
    expect(describeError(error)).toMatchObject({ message: "kept", stack: error.stack });
    expect(details(causedBy(new Proxy({}, throwing)))).toEqual([
      "Caused by: a value that cannot be converted to text",
    ]);
  });

  it("fits a long stack and an endless chain into the size limit", () => {
    const long = "\u0001é".repeat(5_000);
    let links = 0;
    const endless = (): object => ({
      message: long,
      code: long,
      stack: long,
      get cause() {
        return ++links < 1_000 ? endless() : undefined;
      },
    });
    const error = endless();
    expect(Buffer.byteLength(JSON.stringify(describeError(error).stack))).toBeLessThan(2_010);
    expect(links).toBeLessThan(10);
    expect(details(error)?.slice(5)).toEqual([expect.stringContaining("é"), "Caused by: …"]);
  });
});

it.each([
  [{ status: 401 }, "401"],
  [{ statusCode: 503, code: 503 }, "503"],
  [{ code: "ERR_BAD_REQUEST", response: { status: 402 } }, "ERR_BAD_REQUEST 402"],
  [{ code: "EXIT", status: 1 }, "EXIT"],
])("describeError keeps the HTTP status of %j", (fields, code) => {
  const { stack } = describeError(Object.assign(new Error("failed"), fields));
  expect(stack!.split("\n").at(-1)).toBe(`Code: ${code}`);
});
