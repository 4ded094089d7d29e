import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { SMALL } from "./stored-nodes.ts";
import type { ScenarioContext, Written } from "./write-scenarios.ts";

/**
 * Backs up a store, and then a second one that is restored from an earlier point and replaces it. For
 * `choice`, both stores write again, and the operator settles the fork for the one that did not write
 * last. Each key is named after the store that wrote it.
 */
export async function writeTwoLines(
  { released, checkout, folder }: ScenarioContext,
  after: "undo" | "choice",
): Promise<Written> {
  const [backupTo, backupKey] = [join(folder, "backups"), "the key of this fixture"];
  const snapshot = (command: string, ...args: string[]) => {
    const line = [join(checkout, "lib", "cli.cjs"), "snapshot", command, backupTo, ...args];
    const env = { D_ENGINE__BACKUP__KEY: backupKey };
    const printed = execFileSync(process.execPath, [...line, "--json"], { env, encoding: "utf8" });
    return JSON.parse(printed, (name, value) => (name === "location" ? undefined : value));
  };
  const write = async (store: string, ...numbers: number[]) => {
    const config = { ...SMALL, dataDir: join(folder, store), backupTo, backupKey };
    const engine = await released.engine.EmbeddedEngine.start(config);
    for (const number of numbers) {
      await engine.client().put(`${store} ${number}`, "written");
      await engine.admin.backUp();
    }
    await engine.close();
  };
  await write("original", 1, 2, 3);
  const [original] = snapshot("list").current;
  const { clusterId } = snapshot("restore", "--data-dir", join(folder, "restored"), "--until", "2");
  await write("restored", 1, 2);
  if (after === "choice") {
    await write("original", 4);
    await write("restored", 3);
    snapshot("choose", "--cluster", original);
  }
  return {
    directories: [backupTo],
    opening: { backupKey, hasPieces: true },
    lines: { listed: snapshot("list"), original, restored: clusterId },
  };
}
