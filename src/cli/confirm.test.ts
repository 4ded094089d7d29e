import { PassThrough } from "node:stream";
import { expect, it } from "vitest";
import { confirm } from "./confirm.ts";

it.each([
  ["y\n", true],
  [" Yes\r\n", true],
  ["\n", false],
  ["yes, but not now\n", false],
  ["", false],
])("takes the input %j as %s", async (typed, isAgreed) => {
  const [stdin, stderr] = [new PassThrough(), new PassThrough()];
  const asked = confirm("Remove all?", { stdin, stderr });
  stdin.end(typed);
  expect(await asked).toBe(isAgreed);
  expect(String(stderr.read())).toBe("Remove all? [y/N] ");
});
