/** `npm run test:thorough`: runs the tests that `npm test` shortens, at full length. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
const files = ["packages", "tools"]
  .flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((path) => path.endsWith(".test.ts") && !path.includes("node_modules"))
      .map((path) => join(folder, path)),
  )
  .filter((path) => readFileSync(join(root, path), "utf8").includes("/thorough.js"));

const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
const { status } = spawnSync(process.execPath, [vitest, "run", ...files], {
  cwd: root,
  env: { ...process.env, THOROUGH: "true" },
  stdio: "inherit",
});
process.exitCode = status ?? 1;
