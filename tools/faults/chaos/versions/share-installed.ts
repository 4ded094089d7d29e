import { existsSync } from "node:fs";
import { mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

interface LockEntry {
  readonly version?: string;
  readonly link?: boolean;
  readonly resolved?: string;
  readonly dependencies?: object;
  readonly peerDependencies?: object;
}

interface Lock {
  readonly packages: Readonly<Record<string, LockEntry>>;
}

const buildTools = ["typescript", "rolldown"];

/**
 * Whether `present` pins the same versions as `earlier` of the third-party packages that the earlier
 * product imports or is built with. Both are lock files.
 */
export function haveSameDependencies(earlier: string, present: string): boolean {
  const [theirs, ours] = [earlier, present].map((text) => (JSON.parse(text) as Lock).packages);
  const imported = Object.entries(theirs!)
    .filter(([path]) => path.startsWith("packages/"))
    .flatMap(([, entry]) => Object.keys({ ...entry.dependencies, ...entry.peerDependencies }));
  return [...imported, ...buildTools].every((name) => {
    const entry = theirs![`node_modules/${name}`];
    if (entry === undefined || entry.link) return true;
    return entry.version === ours![`node_modules/${name}`]?.version;
  });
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
