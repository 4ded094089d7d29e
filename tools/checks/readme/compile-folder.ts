import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..", "..", "..");
const paths = {
  "d-engine": [join(root, "lib", "index.d.cts")],
  "d-engine/*": [join(root, "lib", "*.d.cts")],
};

/**
 * Compiles every file of a folder as a module, with the project's strict settings and `options`.
 *
 * @returns the compiler's errors
 */
export function compileFolder(folder: string, options: object): string[] {
  const compilerOptions = {
    ...{ noEmit: false, allowImportingTsExtensions: false, erasableSyntaxOnly: false },
    // As in a user's project, `d-engine` has the packed types.
    ...{ paths, allowJs: false, checkJs: false },
    ...{ noImplicitAny: false, rootDir: ".", moduleDetection: "force" },
    ...options,
  };
  const config = {
    extends: join(root, "tsconfig.json"),
    compilerOptions,
    include: ["**/*"],
    files: [],
    exclude: ["node_modules"],
  };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));
  const compiler = join(root, "node_modules/typescript/bin/tsc");
  const { stdout, stderr, status } = spawnSync(process.execPath, [compiler, "-p", folder], {
    encoding: "utf8",
  });
  if (status !== 0 && stdout === "") throw new Error(`the compiler did not run: ${stderr}`);
  return stdout.split("\n").filter((line) => line !== "");
}
