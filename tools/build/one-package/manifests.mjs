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
 * The files behind all that `d-engine` offers to programs, by the name that each has after the name
 * of the package: `client`, `adapters/keyv`. What is `d-engine` itself is called `index`.
 * @param {string} folder of the package `d-engine`
 * @param {"types" | "default"} condition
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
 * What users install beside our packages if they want to: never joined with them.
 * @param {string} packages the folder of all our packages
 * @returns {ReadonlySet<string>}
 */
export function peersOf(packages) {
  const peers = readdirSync(packages).map(
    (name) => readManifest(join(packages, name)).peerDependencies ?? {},
  );
  return new Set(peers.flatMap((names) => Object.keys(names)));
}

/** `@scope/name/deep` is of the package `@scope/name`. @param {string} specifier */
export function packageName(specifier) {
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

/**
 * The declarations of an installed package.
 * @param {string} root where it is installed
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

/** What the star in `./deep/*` stands for in `./deep/name`. @param {string} pattern @param {string} path */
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
 * The folder of the package that a file belongs to.
 * @param {string} file
 * @returns {string}
 */
export function packageFolder(file) {
  const folder = dirname(file);
  const path = join(folder, "package.json");
  // Some have further manifests inside, which tell the kind of their modules and nothing else.
  if (existsSync(path) && readManifest(folder).name !== undefined) return folder;
  if (basename(folder) === "") throw new Error(`${file} is of no package`);
  return packageFolder(folder);
}
