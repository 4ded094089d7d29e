/** Loads the libraries that `npm install --prefix bench/peers` installs. */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "../../tools/harness/index.ts";

const folder = join(ROOT, "bench", "peers");
const requirePeer = createRequire(join(folder, "package.json"));

export function peer<Exports>(name: string): Exports {
  try {
    return requirePeer(name) as Exports;
  } catch (cause) {
    throw new Error(`cannot load ${name}; run npm install and npm rebuild in bench/peers`, {
      cause,
    });
  }
}

/** Like `peer`, for a package that only has ES modules. */
export async function importPeer<Exports>(name: string): Promise<Exports> {
  return (await import(pathToFileURL(requirePeer.resolve(name)).href)) as Exports;
}

/** Returns the version of a package here or in the root, or `undefined` if it is not installed. */
export function peerVersion(name: string): string | undefined {
  const manifest = [folder, ROOT]
    .map((parent) => join(parent, "node_modules", name, "package.json"))
    .find(existsSync);
  if (manifest === undefined) return undefined;
  return (JSON.parse(readFileSync(manifest, "utf8")) as { version: string }).version;
}
