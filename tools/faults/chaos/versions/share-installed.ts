import { existsSync } from "node:fs";
import { mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

interface Lock {
  readonly packages: Readonly<Record<string, { readonly link?: boolean; resolved?: string }>>;
}

/** Whether two lock files pin the same third-party packages, ignoring workspace packages. */
export function haveSameDependencies(one: string, other: string): boolean {
  const [ours, theirs] = [one, other].map((text) => {
    const packages = Object.entries((JSON.parse(text) as Lock).packages);
    return JSON.stringify(packages.filter(([path, { link }]) => isInstalled(path) && !link));
  });
  return ours === theirs;
}

/**
 * Avoids a slow install by symlinking third-party packages to those in `root`, which must have an
 * equivalent lock file. Workspace packages link to the checkout's own.
 */
export async function shareInstalled(root: string, checkout: string, lock: string): Promise<void> {
  const target = join(checkout, "node_modules");
  for (const [path, { link, resolved }] of Object.entries((JSON.parse(lock) as Lock).packages)) {
    if (!link || resolved === undefined) continue;
    await mkdir(dirname(join(checkout, path)), { recursive: true });
    await symlink(join(checkout, resolved), join(checkout, path));
  }
  for (const name of await readdir(join(root, "node_modules"))) {
    if (name.startsWith(".") || existsSync(join(target, name))) continue;
    await symlink(join(root, "node_modules", name), join(target, name));
  }
  // npm and `ensure-built.mjs` take this file as the mark of a finished installation.
  await writeFile(join(target, ".package-lock.json"), lock);
}

/** All other lock entries are workspace folders. */
const isInstalled = (path: string): boolean => path.startsWith("node_modules/");
