import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runTool } from "./run-tool.ts";
import { userEnvironment } from "./user-environment.ts";

/** Package managers, test runners, bundlers and compilers that this checkout lacks, by command. */
const tools = {
  esbuild: "esbuild@^0.28.0",
  jest: "jest@^30.0.0",
  nodemon: "nodemon@^3.1.0",
  pnpm: "pnpm@^12.0.0",
  tsc: "typescript@~5.4.5",
  yarn: "@yarnpkg/cli-dist@^4.18.0",
};

const cache = join(import.meta.dirname, "..", "..", "..", ".tmp", "user-tools");

/** Returns the path of a command. Installs it into the checkout's `.tmp` on first use. */
export async function userTool(command: keyof typeof tools): Promise<string> {
  const folder = join(cache, tools[command].replace(/[^\w.]+/g, "-"));
  const path = join(folder, "node_modules", ".bin", command);
  if (existsSync(path)) return path;
  mkdirSync(cache, { recursive: true });
  // Install elsewhere and rename, so that no test ever sees a partial installation.
  const partial = mkdtempSync(join(cache, "partial-"));
  try {
    writeFileSync(join(partial, "package.json"), '{ "private": true }');
    const quiet = ["--no-audit", "--no-fund", "--loglevel=error", "--prefer-offline"];
    const options = { cwd: partial, env: userEnvironment() };
    await runTool("npm", ["install", ...quiet, tools[command]], options);
    renameSync(partial, folder);
  } catch (error) {
    // Another test file may have installed it first.
    if (!existsSync(path)) throw error;
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  return path;
}
