import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll } from "vitest";
import { ROOT } from "../../harness/index.ts";
import { runTool } from "./run-tool.ts";
import { userEnvironment } from "./user-environment.ts";
import { counting } from "./user-programs.ts";

export const timeoutMs = 600_000; // the machine may be busy

export function run(cwd: string, ...[command = "", ...args]: readonly string[]): Promise<string> {
  return runTool(command, args, { cwd, env: userEnvironment() });
}

/** Packs the checkout before the tests of a file, and has npm install that `archive` into `project`. */
export function installArchive() {
  let folder: string;
  const user = {
    archive: "",
    project: "",
    makeProject(name: string, files: Readonly<Record<string, string>> = {}): string {
      const path = join(folder, name);
      mkdirSync(path);
      const all = { "package.json": '{ "private": true }', "count.mjs": counting, ...files };
      for (const [file, text] of Object.entries(all)) writeFileSync(join(path, file), text);
      return path;
    },
  };
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "one-package-"));
    const packing = ["pack", "--silent", "--pack-destination", folder];
    user.archive = join(folder, (await runTool("npm", packing, { cwd: ROOT })).trim());
    user.project = user.makeProject("npm");
    await run(user.project, "npm", "install", "--offline", user.archive);
  }, timeoutMs);
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
  return user;
}
