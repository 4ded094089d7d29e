import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buildOf, commitOf } from "../../faults/chaos/versions/old-build.ts";
import { changedFiles, type Files } from "./frozen-files.ts";
import { freezePrograms } from "./programs/freeze-programs.ts";
import type { ReleaseEntry } from "./releases.mjs";
import { freezeLists } from "./surface/freeze-lists.ts";
import { loadProduct } from "./surface/product.ts";
import { freezeTypes } from "./types/freeze/freeze-types.ts";

/**
 * Builds the release and writes each of its records that does not exist yet. An existing record is
 * never replaced: it describes what users have.
 */
export async function record({ version, commit }: ReleaseEntry, root: string): Promise<void> {
  const builds = join(root, ".chaos", "versions");
  const { root: checkout } = await buildOf(await commitOf(commit, root), { root, folder: builds });
  const tools = join(root, "tools", "checks", "compatibility");
  const writeChanged = (to: string, files: Files) =>
    writeFiles(to, changedFiles(dirname(to), version, files));
  const writers: Readonly<Record<string, (to: string) => unknown>> = {
    "types/gen": (to) => writeChanged(to, freezeTypes(checkout, dirname(to), version)),
    "surface/released": async (to) =>
      writeFiles(to, await freezeLists(await loadProduct(checkout), version, dirname(to))),
    "programs/released": (to) => writeChanged(to, freezePrograms(root, commit)),
    "stored-data/released": (to) => {
      const program = join(tools, "stored-data", "dist", "write-fixtures-main.js");
      const args = [program, "--checkout", checkout, "--to", to];
      execFileSync(process.execPath, args, { stdio: "inherit" });
    },
  };
  for (const [parent, write] of Object.entries(writers)) {
    const folder = join(tools, parent, version);
    if (existsSync(folder)) {
      console.log(`${parent}/${version} already exists`);
      continue;
    }
    try {
      await write(folder);
    } catch (error) {
      // The next run would mistake a partial record for a complete one.
      rmSync(folder, { recursive: true, force: true });
      throw error;
    }
    console.log(`wrote ${parent}/${version}`);
  }
}

function writeFiles(folder: string, files: ReadonlyMap<string, string | Uint8Array>): void {
  for (const [path, content] of files) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
}
