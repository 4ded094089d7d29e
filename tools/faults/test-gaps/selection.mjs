import { execFileSync, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";

/** The vitest project whose tests run in one process. */
export const UNIT_PROJECT = "unit";

/**
 * The first and last line of a range, counted from 1.
 * @typedef {readonly [from: number, to: number]} Lines
 * @typedef {Map<string, Lines[]>} Selection by the path from the root of the checkout
 */

/** @type {Lines} */
const wholeFile = [1, Number.POSITIVE_INFINITY];

/** Whether a file is the product's own code, and neither a test nor generated. @param {string} path */
function isProduct(path) {
  const isOther = /\.(?:test|d)\.ts$|^src\/.*\/(?:testing|gen|web)\//.test(path);
  return /^src\/.*\.ts$/.test(path) && !isOther;
}

/** Returns the folder of ARCHITECTURE.md's table that has a source file. @param {string} path */
export function folderOf(path) {
  return /^src(?:\/(?:wire|store|member))?(?:\/[^/]+(?=\/))?/.exec(path)?.[0] ?? "src";
}

/** Returns the folders with the tests that are nearest to a source file. @param {string} path */
export function testsNear(path) {
  const folder = folderOf(path);
  return [`${folder}/`, `test/${basename(folder)}/`];
}

/**
 * Returns the lines that a command line names: those of `paths`, or else those that have changed.
 * @param {string} root
 * @param {readonly string[]} paths files or folders, as `PATH`, `PATH:LINE` or `PATH:FROM-TO`
 * @param {string | undefined} base
 * @returns {Selection}
 */
export function selectLines(root, paths, base) {
  if (paths.length === 0) return changedLines(root, base);
  if (base !== undefined) throw new Error("give either --base or paths, not both");
  const sources = listFiles(root).filter(isProduct);
  /** @type {Selection} */
  const selection = new Map();
  for (const given of paths) {
    const [, name = "", from, to = from] = /^(.*?)(?::(\d+)(?:-(\d+))?)?$/.exec(given) ?? [];
    const path = fromRoot(root, name);
    /** @type {Lines} */
    const lines = from === undefined ? wholeFile : [Number(from), Number(to)];
    if (lines[0] < 1 || lines[1] < lines[0]) throw new Error(`${given} is not a range of lines`);
    const files = sources.filter((one) => `${one}/`.startsWith(path && `${path}/`));
    if (files.length === 0) throw new Error(`${name} has no product code in src`);
    for (const file of files) selection.set(file, [...(selection.get(file) ?? []), lines]);
  }
  return selection;
}

/** Resolves a path from the folder in which `npm run` was typed. @param {string} root @param {string} path */
export function fromRoot(root, path) {
  return relative(root, resolve(process.env.INIT_CWD ?? root, path));
}

/** @param {string} root @param {string | undefined} base @returns {Selection} */
function changedLines(root, base) {
  const hasUpstream = spawnSync("git", ["rev-parse", "@{upstream}"], { cwd: root }).status === 0;
  const other = base ?? (hasUpstream ? "@{upstream}" : "HEAD");
  const commit = git(root, ["merge-base", "--end-of-options", "HEAD", other]).trim();
  const format = ["--unified=0", "--inter-hunk-context=0", "--no-prefix", "--no-color"];
  // With another indicator, no added line can look like the name of a file.
  const options = [...format, "--no-ext-diff", "--find-renames", "--output-indicator-new=>"];
  /** @type {Selection} */
  const changed = new Map();
  let path = "";
  for (const line of git(root, ["diff", ...options, commit, "--", "src"]).split("\n")) {
    if (line.startsWith("+++ ")) path = line.slice(4).trimEnd();
    const [, first, count = "1"] = /^@@ \S+ \+(\d+)(?:,(\d+))? @@/.exec(line) ?? [];
    if (first === undefined || count === "0") continue;
    const from = Number(first);
    changed.set(path, [...(changed.get(path) ?? []), [from, from + Number(count) - 1]]);
  }
  for (const file of listFiles(root, [])) changed.set(file, [wholeFile]);
  return new Map([...changed].filter(([file]) => isProduct(file)));
}

/**
 * Lists the files that git does not ignore. Without `--cached`, it lists only the untracked ones.
 * @param {string} root
 */
export function listFiles(root, options = ["--cached"]) {
  const paths = git(root, ["ls-files", "-z", "--others", "--exclude-standard", ...options]);
  return [...new Set(paths.split("\0"))].filter((path) => path && existsSync(join(root, path)));
}

/** @param {string} cwd @param {readonly string[]} args */
function git(cwd, args) {
  const options = /** @type {const} */ ({ encoding: "utf8", stdio: "pipe", maxBuffer: 2 ** 28 });
  return execFileSync("git", ["-c", "core.quotePath=false", ...args], { cwd, ...options });
}
