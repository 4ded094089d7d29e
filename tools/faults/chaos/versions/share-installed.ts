import { existsSync } from "node:fs";
import { mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

interface Lock {
  readonly packages: Readonly<Record<string, { readonly link?: boolean; resolved?: string }>>;
}

/** Whether two lock files name the same packages of others, whatever the repository itself is made of. */
export function lockTheSame(one: string, other: string): boolean {
  const [ours, theirs] = [one, other].map((text) => {
    const packages = Object.entries((JSON.parse(text) as Lock).packages);
    return JSON.stringify(packages.filter(([path, { link }]) => isInstalled(path) && !link));
  });
  return ours === theirs;
}

/**
 * Makes a checkout installed without an installation, which takes longer than all else: what is of
 * others is linked to `root`, which must lock the same, and the packages of the checkout to itself.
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
  // By this file npm, and `ensure-built.mjs`, tell that an installation was finished.
  await writeFile(join(target, ".package-lock.json"), lock);
}

/** Others are folders of the repository. */
const isInstalled = (path: string): boolean => path.startsWith("node_modules/");
