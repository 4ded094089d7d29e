import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { BACKUP_KEY, fillLargeValues } from "./application.ts";
import { packDirectory, unpackDirectory } from "./packed-directory.ts";
import { locksReleased, SMALL } from "./stored-nodes.ts";
import type { ScenarioContext, Written } from "./write-scenarios.ts";

/**
 * Stores the application of `application.ts` four times. Its keys are in the pieces of the plain backup, and
 * in the full backup of the encrypted one. Both full backups are compressed.
 *
 * @param fillAndKill runs `fillApplication` in a process with these settings, and kills it
 */
export async function writeApplication(
  { released, folder }: ScenarioContext,
  fillAndKill: (dataDir: string, settings: object) => Promise<unknown>,
): Promise<Written> {
  const { EmbeddedEngine: Engine, exportKeys } = released.engine;
  const [dataDir, copy] = [join(folder, "1"), join(folder, "exported")];
  const further = {
    "plain-backup": join(folder, "plain"),
    "encrypted-backup": join(folder, "encrypted"),
    export: join(folder, "export"),
  };
  {
    await using engine = await Engine.start({ ...SMALL, dataDir });
    await fillLargeValues(engine.client());
  }
  await fillAndKill(dataDir, { backupTo: further["plain-backup"] });
  const full = readdirSync(further["plain-backup"]).find((name) => name.endsWith(".snapshot"))!;
  if (readFileSync(join(further["plain-backup"], full))[0] !== 0x1f) {
    throw new Error(`the full backup ${full} is not compressed`);
  }

  await unpackDirectory(packDirectory(dataDir), copy);
  const backups = { backupTo: further["encrypted-backup"], backupKey: BACKUP_KEY };
  await using engine = await Engine.start({ ...SMALL, dataDir: copy, ...backups });
  await locksReleased(engine.client());
  await engine.admin.backUp();
  mkdirSync(further.export);
  await exportKeys(engine.admin, join(further.export, "all.jsonl"));
  return {
    directories: [dataDir],
    further,
    hasApplication: true,
    opening: { hasDeadHolders: true },
  };
}
