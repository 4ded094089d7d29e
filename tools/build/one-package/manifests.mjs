import { existsSync, readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { basename, dirname, join } from "node:path";
import { root } from "./entries.mjs";

/**
 * @typedef {object} Manifest
 * @property {string} name
 * @property {string} [version]
 * @property {string} [license]
 * @property {Readonly<Record<string, string>>} [peerDependencies]
 */

/** @param {string} folder @returns {Manifest} */
export function readManifest(folder) {
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
}

const peers = Object.keys(readManifest(root).peerDependencies ?? {});

/** Whether an import stays outside the bundle: Node.js, or an optional peer. @param {string} specifier */
export function isForeign(specifier) {
  return isBuiltin(specifier) || peers.some((name) => `${specifier}/`.startsWith(`${name}/`));
}

/**
 * Returns the root folder of the package that contains a file.
 * @param {string} file
 * @returns {string}
 */
export function packageFolder(file) {
  const folder = dirname(file);
  const path = join(folder, "package.json");
  // Some packages have nested, nameless manifests that only set the module type.
  if (existsSync(path) && readManifest(folder).name !== undefined) return folder;
  if (basename(folder) === "") throw new Error(`${file} is not inside a package`);
  return packageFolder(folder);
}
