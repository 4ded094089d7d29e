import { readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import { nameOfFailure } from "./first-failure.mjs";
import { applyMutation, MUTATIONS } from "./mutations.mjs";

const root = join(import.meta.dirname, "..", "..", "..");

describe.each(MUTATIONS)("the mutation $name", (mutation) => {
  it("matches the current source exactly once", () => {
    const source = readFileSync(join(root, mutation.file), "utf8");
    expect(applyMutation(source, mutation)).not.toBe(source);
  });

  it.each(mutation.tests)("names tests that exist: %s", (path) => {
    const names = readdirSync(join(root, dirname(path)));
    expect(names.some((name) => name.startsWith(basename(path)))).toBe(true);
  });
});

describe("the mutations", () => {
  it("number at least 25 and have unique names", () => {
    const names = new Set(MUTATIONS.map(({ name }) => name));
    expect(names.size).toBe(MUTATIONS.length);
    expect(names.size).toBeGreaterThanOrEqual(25);
  });
});

describe("applyMutation", () => {
  const mutation = {
    name: "m",
    breaks: "a rule",
    file: "a.ts",
    find: "a < b",
    replace: "$& || a",
    tests: ["a.test.ts"],
  };

  it("inserts the replacement literally, without expanding $ patterns", () => {
    expect(applyMutation("if (a < b) return;", mutation)).toBe("if ($& || a) return;");
  });

  it.each([
    { name: "is missing", source: "if (b > a) return;", times: 0 },
    { name: "occurs twice", source: "a < b && a < b", times: 2 },
  ])("throws when the text $name", ({ source, times }) => {
    expect(() => applyMutation(source, mutation)).toThrow(`occurs ${times} times in a.ts`);
  });
});

describe("nameOfFailure", () => {
  const passed = { status: "passed", fullName: "a rule" };
  it.each([
    {
      name: "the first test that failed",
      file: {
        name: "/copy/a.test.ts",
        status: "failed",
        assertionResults: [passed, { status: "failed", fullName: "b rule" }],
      },
      expected: "a.test.ts: b rule",
    },
    {
      name: "a file that does not load",
      file: { name: "/copy/a.test.ts", status: "failed", assertionResults: [] },
      expected: "a.test.ts: does not load",
    },
    {
      name: "nothing if all tests passed",
      file: { name: "/copy/a.test.ts", status: "passed", assertionResults: [passed] },
      expected: undefined,
    },
  ])("reports $name", ({ file, expected }) => {
    expect(nameOfFailure({ testResults: [file] }, "/copy")).toBe(expected);
  });
});
