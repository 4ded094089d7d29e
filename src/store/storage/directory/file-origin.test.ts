import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { isLinux, skipAllIf } from "../../../../tools/checks/platforms/skips.ts";
import { nodeFileSystem } from "../node/node-file-system.ts";
import { isCopied } from "./file-origin.ts";
import { StartFile } from "./start-file.ts";

/**
 * Replaces the times of the files in a new folder, which makes them an input. Without `statx`, the
 * birth time of every file on the machine is its change time.
 */
function machine(hasStatx: boolean) {
  const folder = fs.mkdtempSync(join(tmpdir(), "origin-"));
  const state = { hasStatx, bornMs: 1_000, changedMs: 1_000 };
  const { statSync } = fs;
  const stat = (path: string): fs.Stats => {
    const stats = statSync(path);
    const times = { birthtimeMs: state.bornMs, ctimeMs: state.changedMs };
    if (path.startsWith(folder)) Object.assign(stats, times);
    return state.hasStatx ? stats : Object.assign(stats, { birthtimeMs: stats.ctimeMs });
  };
  const spies = [vi.spyOn(fs, "statSync").mockImplementation(stat as never)];
  syncBuiltinESMExports();
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
    fs.rmSync(folder, { recursive: true });
  });
  return {
    state,
    /** Starts in a subfolder, and resolves to whether it counts as a copy. */
    async startsAsCopy(name: string): Promise<boolean> {
      const directory = join(folder, name);
      fs.mkdirSync(directory, { recursive: true });
      const file = await StartFile.open({
        directory,
        fileSystem: nodeFileSystem,
        randomBytes: (count) => new Uint8Array(count),
        beganAlone: false,
        instanceId: "1".repeat(32),
        onNotice: (notice) => expect.fail(notice),
      });
      return file!.marks.isCopy === true;
    },
    copy(from: string, to: string): void {
      fs.cpSync(join(folder, from), join(folder, to), { recursive: true });
      Object.assign(state, { bornMs: 2_000, changedMs: 2_000 });
    },
  };
}

describe.each([
  { before: true, after: true },
  { before: false, after: false },
  { before: true, after: false },
  { before: false, after: true },
])("a directory written with statx $before and opened with statx $after", ({ before, after }) => {
  skipAllIf(!isLinux, "statx is a call of Linux");

  it("is not a copy after a chown", async () => {
    const { state, startsAsCopy } = machine(before);
    await startsAsCopy("a");
    Object.assign(state, { hasStatx: after, changedMs: 2_000 });
    expect(await startsAsCopy("a")).toBe(false);
  });

  it("is a copy after cp, although the birth and change times are equal", async () => {
    const { state, startsAsCopy, copy } = machine(before);
    await startsAsCopy("a");
    copy("a", "b");
    state.hasStatx = after;
    expect(await startsAsCopy("b")).toBe(true);
  });
});

it.runIf(isLinux)(
  "detects a copy that reuses the inode if there is statx (needs Linux)",
  async () => {
    const { state, startsAsCopy } = machine(true);
    await startsAsCopy("a");
    Object.assign(state, { bornMs: 2_000, changedMs: 2_000 });
    expect(await startsAsCopy("a")).toBe(true);
  },
);

it.each([true, false])("judges a record of 0.3.0 as 0.3.0 did (change time: %s)", (is) => {
  const status = {
    kind: "file",
    bytes: 1,
    origin: "5",
    inode: "9",
    originIsChangeTime: is,
  } as const;
  const records = [{}, { origin: "5" }, { origin: "4" }];
  expect(records.map((record) => isCopied(record, status))).toEqual([false, false, true]);
});
