import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = join(import.meta.dirname, "..", "..", "..");

const program = `
import { connect } from "@d-engine/client";
import { withLock } from "@d-engine/coordination";
import { EmbeddedEngine } from "d-engine";
import * as same from "d-engine/client";

await using engine = await EmbeddedEngine.start("./data");
await engine.waitReady();
const token: number = await withLock(engine.client(), "a", async (lock) => lock.token);
console.log(connect === same.connect, token);
`;

/**
 * Links the clone's packages into an outside project, compiles and runs a program against them, and
 * runs `d-engine --version`. An export shared by two packages must be identical.
 *
 * @returns the output of the program and the command
 */
export function tryOwnProject(): string {
  const folder = mkdtempSync(join(tmpdir(), "own-project-"));
  const run = (file: string, ...args: string[]): string =>
    execFileSync(file, args, { cwd: folder, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
  try {
    writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "own", type: "module" }));
    const packages = ["d-engine", "client", "coordination"].map(
      (name) => `${root}/packages/${name}`,
    );
    run("npm", "install", "--offline", "--no-audit", "--no-fund", ...packages);
    writeFileSync(join(folder, "main.ts"), program);
    const compilerOptions = {
      ...{ module: "nodenext", target: "es2022", lib: ["es2022", "esnext.disposable"] },
      ...{ strict: true, types: ["node"], typeRoots: [join(root, "node_modules/@types")] },
    };
    writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions }));
    run(process.execPath, join(root, "node_modules/typescript/bin/tsc"), "-p", ".");
    return run(process.execPath, "main.js") + run("node_modules/.bin/d-engine", "--version");
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
