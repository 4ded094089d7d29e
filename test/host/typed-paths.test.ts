// @group processes
import { mkdirSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import { loadConfig, SharedEngine } from "../../src/index.ts";
import { writeNewFile } from "../../src/member/backup/targets/new-file.ts";
import { pathMistake } from "../../src/platform/user-files/typed-path.ts";
import { capture } from "./captured-io.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

describe("A mistyped path", () => {
  it.each([
    ['"s3://abc/app"', "quote"],
    ["'./data'", "quote"],
    ["\u201cdata\u201d", "quote"],
    [" s3://abc/app", "stray space"],
    ["data ", "stray space"],
    ["\u200bdata", "invisible"],
    ["data # volume", "comment"],
    ["~/data", "only a shell"],
    ["$HOME/data", "not expanded"],
    ["a-$(ENV)", "not expanded"],
    ["%APPDATA%/a", "not expanded"],
    ["undefined/data", "built from"],
    ["[object Object]", "built from"],
    ["redis://cache", "a URL"],
    ["file:./data", "a URL"],
    ["C:\\data", "Windows drive"],
    ["my%20app/data", "fileURLToPath"],
  ])("is refused wherever it is given, and creates nothing: %j", async (text, says) => {
    const base = temporaryDirectory();
    mkdirSync(join(base, "my app"));
    const [path, dataDir] = [join(base, text), join(base, "good")];
    await expect(SharedEngine.start(path)).rejects.toThrow(says);
    await expect(engineIn(dataDir, { backupTo: path })).rejects.toThrow(says);
    await expect(writeNewFile(path, Readable.from([]), async () => 0)).rejects.toThrow(says);
    expect(() => loadConfig({ environment: { D_ENGINE__SERVER__DATA_DIR: path } })).toThrow(says);
    expect(() => loadConfig({ file: path })).toThrow(says);
    for (const args of [
      [path, "-d", dataDir],
      [base, "-d", path],
    ]) {
      const { io, result } = capture();
      expect(await runCli(["snapshot", "restore", ...args], io)).not.toBe(0);
      expect(Object.values(result()).join()).toContain(says);
    }
    expect(readdirSync(base)).toEqual(["my app"]);
  });

  it.each([
    "my data",
    "o'neil#1",
    "James'",
    "PROGRA~1",
    "50% of 7%",
    "a%20b",
    "c$",
    "nullable",
    "10.0.0.1:9081",
    "données",
  ])("is not suspected in %j", (name) => {
    expect(pathMistake(name)).toBeUndefined();
  });

  it("keeps the data and the backups that it already has, with one warning each", async () => {
    const base = temporaryDirectory();
    const first = await engineIn(join(base, "a/data"), { backupTo: join(base, "a/backups") });
    await first.client().put("k", "v");
    await first.admin.backUp();
    await first.close();
    renameSync(join(base, "a"), join(base, "~"));
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    await using old = await SharedEngine.start(join(base, "~/data"));
    const restored = await engineIn(join(base, "new"), {
      backupTo: join(base, "~/backups"),
      restoreIfEmpty: true,
    });
    for (const engine of [old, restored]) expect(await engine.client().getString("k")).toBe("v");
    expect(warn).toHaveBeenCalledTimes(2);
  });
});
