// @group interop
import { describe, expect, it } from "vitest";
import { checkExamples, examplesOf, readDocComments } from "./doc-examples.ts";

const comments = readDocComments();
/** Generous, for a busy machine. The compiler normally takes a few seconds. */
const timeoutMs = 300_000;

describe("the doc comments of the packed types", () => {
  it(
    "have examples that type-check",
    () => {
      expect(comments.flatMap(examplesOf).length).toBeGreaterThan(100);
      // The one wrong example shows that the others are compiled against the real types.
      const wrong = { position: "wrong", text: '@example\nawait queue(client, "a").push(1);' };
      expect(checkExamples([...comments, wrong])).toEqual([
        expect.stringMatching(/wrong-1\.mts.*'push' does not exist on type 'Queue</),
      ]);
    },
    timeoutMs,
  );

  it("name no version of d-engine", () => {
    const naming = comments.filter(({ text }) => /(?<![\d.])0\.\d+\.\d+(?!\.?\d)/.test(text));
    expect(naming).toEqual([]);
  });
});

describe("examplesOf", () => {
  it("ends an example at the next tag, but not at a decorator", () => {
    const text = "Summary.\n@example\n@Module()\nclass A {}\n@throws never\n@example\nb();\n";
    expect(examplesOf({ position: "", text })).toEqual(["@Module()\nclass A {}", "b();"]);
  });
});
