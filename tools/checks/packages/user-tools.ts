import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runTool } from "./run-tool.js";
import { userEnvironment } from "./user-environment.js";

/** Package managers, test runners, bundlers and package linters that this checkout lacks. */
const dependencies = {
  "@arethetypeswrong/cli": "^0.18.5",
  "@yarnpkg/cli-dist": "^4.18.0",
  esbuild: "^0.28.0",
  jest: "^30.0.0",
  nodemon: "^3.1.0",
  pnpm: "^12.0.0",
  publint: "^0.3.25",
  "typescript-5.4": "npm:typescript@~5.4.5",
};

/** Installs the tools into the checkout's `.tmp` once, and resolves with their `node_modules`. */
export async function userTools(root: string): Promise<string> {
  const folder = join(root, ".tmp", "user-tools");
  const manifest = JSON.stringify({ private: true, dependencies });
  const path = join(folder, "package.json");
  const installed = join(folder, "node_modules");
  // npm writes its hidden lock file last, so an interrupted installation does not count.
  const isComplete = existsSync(join(installed, ".package-lock.json"));
  if (isComplete && readFileSync(path, "utf8") === manifest) return installed;
  mkdirSync(folder, { recursive: true });
  writeFileSync(path, manifest);
  const quiet = ["--no-audit", "--no-fund", "--loglevel=error", "--prefer-offline"];
  await runTool("npm", ["install", ...quiet], { cwd: folder, env: userEnvironment() });
  return installed;
}
