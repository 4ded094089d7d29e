import { describe, expect, it } from "vitest";
import { processArguments, processEnvironment, threadArguments } from "./node-options.ts";

describe("the options of a runner", () => {
  const loaders = ["--import", "tsx", "-r", "./a.cjs", "--conditions=dev"];
  const heap = "--max-old-space-size=100";

  it.each([
    ["--inspect"],
    ["--inspect-brk=9230"],
    ["--inspect-port", "9230"],
    ["-e", "main()"],
    ["--input-type", "module"],
    ["--watch-path=src"],
    ["--env-file=.env"],
  ])("keep loaders and drop %s", (...dropped) => {
    const given = [heap, ...dropped, ...loaders];
    expect(processArguments(given)).toEqual([heap, ...loaders]);
    expect(threadArguments(given)).toEqual(loaders);
  });

  it("are inherited by a thread if none must be dropped", () => {
    expect(threadArguments([heap, ...loaders])).toBeUndefined();
  });

  it("are also dropped from the environment, as is the mark of a cluster's worker", () => {
    const NODE_OPTIONS = '--inspect-brk --require "/my --inspect/a.js"';
    expect(processEnvironment({ A: "a", NODE_UNIQUE_ID: "1", NODE_OPTIONS })).toEqual({
      A: "a",
      NODE_OPTIONS: '--require "/my --inspect/a.js"',
    });
  });
});
