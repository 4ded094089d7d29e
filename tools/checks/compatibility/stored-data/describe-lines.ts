import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../../../../src/index.ts";
import { unpackDirectory } from "./packed-directory.ts";
import { runCommand } from "./run-command.ts";
import { readExpectation, SMALL } from "./stored-nodes.ts";

const shared = ["original 1", "original 2"];

/** The fixtures of `write-two-lines.ts`: the keys of each store, and the one that a restore must take. */
const fixtures = [
  {
    name: "two-lines-after-undo",
    original: [...shared, "original 3"],
    restored: [...shared, "restored 1", "restored 2"],
    current: "restored",
    other: "original",
  },
  {
    name: "two-lines-after-choice",
    original: [...shared, "original 3", "original 4"],
    restored: [...shared, "restored 1", "restored 2", "restored 3"],
    current: "original",
    other: "restored",
  },
] as const;

/** Declares tests that list, restore and continue a target in which a release has backed up two stores. */
export function describeLines(fixture: string): void {
  const { name, current, other, ...keys } = fixtures.find((one) => one.name === basename(fixture))!;
  describe("has backups that", () => {
    const { lines, opening } = readExpectation(fixture);
    const { backupKey } = opening!;
    let folder: string;
    let backupTo: string;
    beforeEach(async () => {
      folder = mkdtempSync(join(tmpdir(), "d-engine-lines-"));
      backupTo = join(folder, "backups");
      await unpackDirectory(readFileSync(join(fixture, "1.json.gz")), backupTo);
    });
    afterEach(() => rmSync(folder, { recursive: true, force: true }));

    const snapshot = (command: string, ...args: string[]) =>
      runCommand(["snapshot", command, backupTo, ...args], { D_ENGINE__BACKUP__KEY: backupKey });
    const restore = (dataDir: string) =>
      EmbeddedEngine.start({
        ...SMALL,
        dataDir: join(folder, dataDir),
        backupTo,
        backupKey,
        restoreIfEmpty: true,
      });

    it("are listed in two lines, as the release listed them", async () => {
      const listed = JSON.parse(await snapshot("list", "--json"));
      expect(listed).toMatchObject(lines!.listed);
      expect(listed).toMatchObject({
        spans: [{ line: lines!.original }, { line: lines!.restored }],
        current: [lines![current]],
      });
    });

    it(`restore the ${current} store, whose next writes continue them`, async () => {
      {
        await using engine = await restore("first");
        expect(await keysOf(engine)).toEqual(keys[current]);
        await engine.client().put("today", "written");
        await engine.admin.backUp();
      }
      await using engine = await restore("second");
      expect(await keysOf(engine)).toEqual([...keys[current], "today"]);
    });

    it(`restore the ${other} store with --cluster`, async () => {
      const dataDir = join(folder, "other");
      await snapshot("restore", "--data-dir", dataDir, "--cluster", lines![other]);
      await using engine = await EmbeddedEngine.start({ ...SMALL, dataDir });
      expect(await keysOf(engine)).toEqual(keys[other]);
    });

    if (name !== "two-lines-after-choice") return;

    it("are a fork without the record of the choice", async () => {
      const records = readdirSync(backupTo).filter((file) => file.endsWith(".rejects"));
      for (const file of records) rmSync(join(backupTo, file));
      await expect(restore("refused")).rejects.toThrow("backups of more than one store");
    });
  });
}

async function keysOf(engine: EmbeddedEngine): Promise<string[]> {
  const { entries } = await engine.client().range({ prefix: "" });
  return entries.map(({ key }) => Buffer.from(key).toString());
}
