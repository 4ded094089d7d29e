import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { RELEASES } from "../../../checks/compatibility/releases.mjs";
import { progress, ROOT } from "../../../harness/index.ts";
import { haveSameDependencies, shareInstalled } from "./share-installed.ts";

const run = promisify(execFile);
const lockFile = "package-lock.json";

export const LAST_RELEASE = RELEASES.at(-1)!;

/** Why a test that needs the last release is skipped. */
export const MISSING_COMMIT = `this clone does not have commit ${LAST_RELEASE.commit}; run git fetch --unshallow`;

/** Returns the full hash of the last release's commit, or `undefined` if this clone does not have it. */
export function findLastRelease(): string | undefined {
  const args = ["rev-parse", "--quiet", "--verify", `${LAST_RELEASE.commit}^{commit}`];
  const { status, stdout, error } = spawnSync("git", args, { cwd: ROOT, encoding: "utf8" });
  if (error !== undefined) throw error;
  return status === 0 ? stdout.trim() : undefined;
}

/**
 * Installs and builds the last release in `.chaos/versions`, unless it is there already. Rejects if the
 * build fails.
 *
 * @returns the root of that checkout, or `undefined` if this clone does not have the commit
 */
export async function buildLastRelease(): Promise<string | undefined> {
  const commit = findLastRelease();
  if (commit === undefined) return undefined;
  const checkout = join(ROOT, ".chaos", "versions", commit);
  const lock = (await run("git", ["show", `${commit}:${lockFile}`], { cwd: ROOT })).stdout;
  const shares = haveSameDependencies(lock, await readFile(join(ROOT, lockFile), "utf8"));
  // Written last, in case the build is interrupted. A build that shares our node_modules becomes
  // invalid when our dependencies change.
  const doneFile = join(checkout, ".built");
  const done = existsSync(doneFile) ? await readFile(doneFile, "utf8") : undefined;
  if (done === "alone" || (done === "shares" && shares)) return checkout;

  progress(`building ${LAST_RELEASE.version} in ${checkout} …`);
  await rm(checkout, { recursive: true, force: true });
  await mkdir(checkout, { recursive: true });
  const archive = `${checkout}.tar`;
  await run("git", ["archive", "--output", archive, commit], { cwd: ROOT });
  await run("tar", ["-xf", archive, "-C", checkout]);
  await rm(archive);
  if (shares) await shareInstalled(ROOT, checkout, lock);
  // The commit's own CI has checked its types, which takes half of the build's time.
  const config = join(checkout, "tsconfig.base.json");
  const options = await readFile(config, "utf8");
  await writeFile(config, options.replace('"compilerOptions": {', '$& "noCheck": true,'));
  await run(process.execPath, [join("tools", "build", "ensure-built.mjs")], { cwd: checkout });
  await writeFile(doneFile, shares ? "shares" : "alone");
  return checkout;
}
