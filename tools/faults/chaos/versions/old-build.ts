import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { NodeBuild } from "../chaos-cluster.ts";
import { haveSameDependencies, shareInstalled } from "./share-installed.ts";

const run = promisify(execFile);
const lockFile = "package-lock.json";
const doneName = ".built";

/** Resolves a revision to its full commit hash. Rejects if this clone does not have it. */
export async function commitOf(revision: string, root: string): Promise<string> {
  const asked = ["rev-parse", "--verify", "--end-of-options", `${revision}^{commit}`];
  return (await run("git", asked, { cwd: root })).stdout.trim();
}

/**
 * Installs and builds an earlier commit in its own folder, which is cached. Rejects if the build
 * fails.
 */
export async function buildOf(
  commit: string,
  { root, folder }: { readonly root: string; readonly folder: string },
): Promise<NodeBuild> {
  const checkout = join(folder, commit);
  const lock = (await run("git", ["show", `${commit}:${lockFile}`], { cwd: root })).stdout;
  const installed = await findInstalled(lock, root, folder);
  // Written last, in case the build is interrupted. A build that shares our node_modules becomes
  // invalid when our dependencies change.
  const doneFile = join(checkout, doneName);
  const sharing = installed === root ? "shares" : `shares ${installed}`;
  const done = await readFile(doneFile, "utf8").catch(() => undefined);
  if (done === "alone" || done === sharing) return { root: checkout };

  await rm(checkout, { recursive: true, force: true });
  await mkdir(checkout, { recursive: true });
  const archive = join(folder, `${commit}.tar`);
  await run("git", ["archive", "--output", archive, commit], { cwd: root });
  await run("tar", ["-xf", archive, "-C", checkout]);
  await rm(archive);
  if (installed !== undefined) await shareInstalled(installed, checkout, lock);
  // The commit's own CI has checked its types, which takes half of the build's time.
  const config = join(checkout, "tsconfig.base.json");
  const options = await readFile(config, "utf8");
  await writeFile(config, options.replace('"compilerOptions": {', '$& "noCheck": true,'));
  // Up to 0.2.0 the script was directly in `tools`.
  const tools = existsSync(join(checkout, "tools", "build")) ? join("tools", "build") : "tools";
  await run(process.execPath, [join(tools, "ensure-built.mjs")], { cwd: checkout });
  await writeFile(doneFile, installed === undefined ? "alone" : sharing);
  return { root: checkout };
}

/** Finds a checkout that has installed what `lock` needs: this one, or an earlier build. */
async function findInstalled(lock: string, root: string, folder: string) {
  const fits = async (checkout: string) =>
    haveSameDependencies(lock, await readFile(join(checkout, lockFile), "utf8"));
  if (await fits(root)) return root;
  for (const name of existsSync(folder) ? (await readdir(folder)).sort() : []) {
    const [checkout, doneFile] = [join(folder, name), join(folder, name, doneName)];
    const hasInstalled = existsSync(doneFile) && (await readFile(doneFile, "utf8")) === "alone";
    if (hasInstalled && (await fits(checkout))) return checkout;
  }
  return undefined;
}
