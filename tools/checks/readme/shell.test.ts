import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { isWindows } from "../platforms/skips.ts";
import { Shell } from "./shell.ts";

let base: string;
let shell: Shell;

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), "shell-"));
  const folder = join(base, "scene");
  mkdirSync(folder);
  shell = new Shell({ folder, commands: base, environment: { GIVEN: "1" } });
});
afterEach(() => {
  shell.close();
  rmSync(base, { recursive: true, force: true });
});

it.skipIf(isWindows)(
  "keeps shell variables and background jobs from one script to the next (needs sh)",
  async () => {
    expect(await shell.run("export A=$GIVEN\nsleep 600 &\necho $! > pid")).toEqual({ output: "" });
    expect(await shell.run("kill $(cat pid); wait; echo $A")).toEqual({ output: "1\n" });
  },
);

it.skipIf(isWindows)(
  "stops at the first failing command and reports its output (needs sh)",
  async () => {
    const { output, error } = await shell.run("echo one\nls /nowhere\necho two");
    expect(output).toBe("one\n");
    expect(error).toMatch(/^ended with code 2\none\n.*nowhere/s);
  },
);
