import { describe, expect, it } from "vitest";
import { descendantsOf } from "./end-process-tree.ts";
import { batchLine } from "./windows-command.ts";

describe("the command line of a batch file", () => {
  it.each([
    ["two words", '^"two^ words^"'],
    ["a&b|c>d", '^"a^&b^|c^>d^"'],
    ["%PATH%", '^"^%PATH^%^"'],
    ["", '^"^"'],
    ["C:\\dir\\\\", '^"C:\\dir\\\\\\\\^"'],
    ['"&calc', '^^^"\\^^^"^^^&calc^^^"'],
  ])("escapes %j", (arg, escaped) => {
    expect(batchLine("C:\\My Tools\\job.cmd", [arg])).toBe(`"C:\\My Tools\\job.cmd" ${escaped}`);
  });

  it("refuses an argument with a line break, which no escaping can protect", () => {
    expect(() => batchLine("job.cmd", ["one", "two\nthree"])).toThrow(
      "cannot run job.cmd: argument 2 has a line break",
    );
  });
});

it("descendantsOf follows a process table to any depth, even through a cycle of reused pids", () => {
  const table = "ParentProcessId ProcessId\r\n 30 40\r\n 10 20\r\n 7 8\r\n 20 30  \r\n 40 10\r\n";
  expect(descendantsOf(10, table)).toEqual([20, 30, 40]);
});
