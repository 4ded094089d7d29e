/**
 * Sets the version, or publishes the package. See
 * docs/internals/releasing.md for the full process.
 *
 *   node tools/build/release.mjs VERSION                updates manifest, lock, images, changelog
 *   node tools/build/release.mjs --next VERSION         starts work on the version after a release
 *   node tools/build/release.mjs --publish [--dry-run]  publishes the current build
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** @param {string} path */
const read = (path) => readFileSync(join(root, path), "utf8");

/**
 * @param {string} path
 * @param {(text: string) => string} change
 */
function edit(path, change) {
  const text = read(path);
  const changed = change(text);
  if (changed === text)
    throw new Error(`${path}: nothing to change; is the release already prepared?`);
  writeFileSync(join(root, path), changed);
}

/** @param {string} command @param {readonly string[]} args */
function run(command, args) {
  execFileSync(command, args, { cwd: root, stdio: "inherit" });
}

/** @param {string} version */
function prepare(version) {
  const today = new Date().toISOString().slice(0, 10);
  edit("CHANGELOG.md", (text) => text.replace(/^## Unreleased.*$/m, `## ${version} (${today})`));
  setVersion(version);
}

/** @param {string} version */
function startNext(version) {
  edit("CHANGELOG.md", (text) => text.replace(/^## /m, `## Unreleased (${version})\n\n## `));
  setVersion(version);
}

/** @param {string} version */
function setVersion(version) {
  const before = JSON.parse(read("package.json")).version;
  if (before === version) return;
  edit("src/member/server/version.ts", (text) => text.replace(`"${before}"`, `"${version}"`));
  edit("package.json", (text) => text.replace(`"${before}"`, `"${version}"`));
  renameArtifacts(before, version);
  run("npm", ["install", "--package-lock-only", "--ignore-scripts"]);
}

/**
 * Updates the names of the image and the packed file wherever users copy them from.
 * @param {string} before
 * @param {string} version
 */
function renameArtifacts(before, version) {
  const names = ["-e", `d-engine:${before}`, "-e", `d-engine-${before}.tgz`];
  const folders = ["README.md", "docs", "deploy", "examples"];
  const options = { cwd: root, encoding: /** @type {const} */ ("utf8") };
  const found = execFileSync("git", ["grep", "-lF", ...names, "--", ...folders], options);
  for (const path of found.trim().split("\n")) {
    edit(path, (text) =>
      text
        .replaceAll(`d-engine:${before}`, `d-engine:${version}`)
        .replaceAll(`d-engine-${before}.tgz`, `d-engine-${version}.tgz`),
    );
  }
}

/** @param {boolean} dryRun */
function publish(dryRun) {
  const { version, repository } = JSON.parse(read("package.json"));
  const problems = [
    ...(read("CHANGELOG.md").includes(`\n## ${version} (`)
      ? []
      : [`no ${version} in CHANGELOG.md`]),
    ...(execFileSync("git", ["status", "--porcelain"], { cwd: root }).length === 0
      ? []
      : ["the working tree has uncommitted changes"]),
  ];
  for (const problem of problems) process.stderr.write(`${problem}\n`);
  if (problems.length > 0 && !dryRun) throw new Error("nothing was published");
  // npm can attest provenance only for a package that names its public repository.
  const provenance = repository === undefined ? [] : ["--provenance"];
  run("npm", ["publish", ...(dryRun ? ["--dry-run"] : provenance)]);
}

const [what = "", option = ""] = process.argv.slice(2);
const versionPattern = /^\d+\.\d+\.\d+(-[\w.]+)?$/;
if (what === "--publish") publish(option === "--dry-run");
else if (what === "--next" && versionPattern.test(option)) startNext(option);
else if (versionPattern.test(what)) prepare(what);
else {
  process.stderr.write(
    "usage: npm run release -- VERSION | --next VERSION | --publish [--dry-run]\n",
  );
  process.exitCode = 2;
}
