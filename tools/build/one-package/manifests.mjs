import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { namesFor } from "../bundle.mjs";

/**
 * @typedef {object} Manifest
 * @property {string} name
 * @property {string} [version]
 * @property {string} [license]
 * @property {string} [types]
 * @property {Readonly<Record<string, any>>} [exports]
 * @property {Readonly<Record<string, any>>} [imports]
 * @property {Readonly<Record<string, string>>} [peerDependencies]
 * @property {Readonly<Record<string, { optional: boolean }>>} [peerDependenciesMeta]
 * @property {Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>} [typesVersions]
 */

/** @param {string} folder @returns {Manifest} */
export function readManifest(folder) {
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
}

/**
 * Maps each public entry point of `d-engine` (`client`, `adapters/keyv`) to its file. The main
 * entry is called `index`.
 * @param {string} folder the folder of the `d-engine` package
 * @param {"types" | "d-engine-modules"} condition
 * @returns {Record<string, string>}
 */
export function entriesOf(folder, condition) {
  const offered = Object.entries(readManifest(folder).exports ?? {})
    .filter(([subpath]) => subpath !== "./internal")
    .flatMap(([subpath, targets]) => {
      const name = subpath === "." ? "index" : subpath.slice(2);
      return namesFor(folder, targets[condition]).map((star) => [
        name.replace("*", star),
        join(folder, targets[condition].replace("*", star)),
      ]);
    });
  return Object.fromEntries(offered);
}

/**
 * Returns the optional peer dependencies, which are never bundled.
 * @param {string} packages the folder of all our packages
 * @returns {ReadonlySet<string>}
 */
export function peersOf(packages) {
  const peers = readdirSync(packages).map(
    (name) => readManifest(join(packages, name)).peerDependencies ?? {},
  );
  return new Set(peers.flatMap((names) => Object.keys(names)));
}

/** Returns `@scope/name` for `@scope/name/deep`. @param {string} specifier */
export function packageName(specifier) {
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

/**
 * Returns the path of an installed package's type declarations.
 * @param {string} root the folder that contains `node_modules`
 * @param {string} specifier
 * @returns {string}
 */
export function typesOf(root, specifier) {
  const name = packageName(specifier);
  const folder = join(root, "node_modules", name);
  const { exports, types } = readManifest(folder);
  const subpath = `.${specifier.slice(name.length)}`;
  const [offered = "."] = Object.keys(exports ?? {}).filter(
    (key) => starIn(key, subpath) !== undefined,
  );
  const target = pick(exports?.[offered] ?? types)?.replace("*", starIn(offered, subpath) ?? "");
  const file = target && join(folder, target.replace(/\.js$/, ".d.ts"));
  if (file === undefined || !existsSync(file)) throw new Error(`${specifier} has no types`);
  return file;
}

/** Returns `name` for `./deep/*` and `./deep/name`. @param {string} pattern @param {string} path */
function starIn(pattern, path) {
  const [before = "", after] = pattern.split("*");
  if (after === undefined) return pattern === path ? "" : undefined;
  const fits = path.startsWith(before) && path.endsWith(after);
  return fits ? path.slice(before.length, path.length - after.length) : undefined;
}

/** @param {any} target @returns {string | undefined} */
function pick(target) {
  if (target === undefined || typeof target === "string") return target;
  return pick(target.types ?? target.import ?? target.default);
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
