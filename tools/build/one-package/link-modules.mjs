/**
 * Links CommonJS modules into a few files in which a module is compiled and run only when one of its
 * exports is first used (see `registry.cjs`). A process pays only for what it needs: a guest never sets up
 * the server, and a host without a port never loads TLS.
 *
 * An entry point reads all the files that it may ever need when it is imported. So a running process
 * does not depend on them, and a guest can take over after a deploy has replaced them.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { posix } from "node:path";
import { withLazyImports } from "./lazy-imports.mjs";
import { minified } from "./shrink.mjs";

/**
 * @typedef {object} Module
 * @property {string} path a relative path, by which the other modules require it
 * @property {string} code
 * @property {boolean} isEntry whether it becomes a file of its own at `path`
 * @property {string | undefined} owner its folder in `src`, or `undefined` for a module of a library
 * @property {boolean} [isEager] whether it must run when an entry point is imported
 */

const registry = readFileSync(new URL("registry.cjs", import.meta.url), "utf8");

/**
 * Next.js and Nitro deploy only the files that they can trace from the application's imports. This
 * function, which nothing calls, leads them to our threads and the command line. Unlike a `require`,
 * it does not make a bundler include them.
 */
const tracerHint = `function _$files() { const path = require("path"); return [${[
  "cli",
  "engine-worker",
  "job-runner",
  "tree-guard",
].map((name) => `path.join(__dirname, "${name}.cjs")`)}]; }`;
const tracedBy = /^(?:index|framework|jobs)\.cjs$/;

/**
 * @param {readonly Module[]} modules
 * @param {Readonly<Record<string, string>>} renamed new specifiers for packages that stay external
 * @returns {Map<string, string>} the text of each file by its path
 */
export function linkModules(modules, renamed = {}) {
  const linked = link(modules, renamed);
  const entries = linked.filter(({ isEntry }) => isEntry);
  for (const entry of entries) markReached(entry, entry.path);
  // Modules refer to each other by number, so the files of two builds must never mix. They get their
  // own folder because Next.js parses every sibling of a module that computes a path as code.
  const hash = createHash("sha256").update(registry);
  for (const { code } of linked) hash.update(code);
  const folder = `shared/${hash.digest("hex").slice(0, 8)}`;
  const files = new Map([[`${folder}/registry.cjs`, registry]]);
  const groups = groupsOf(linked.filter(({ isEntry }) => !isEntry));
  for (const [name, group] of groups) files.set(`${folder}/${name}`, definitionsOf(group));
  for (const { path, code } of entries) {
    const from = `./${posix.relative(posix.dirname(path), folder)}`.replace("./../", "../");
    const needed = [...groups].filter(([, [first]]) => first?.reachedBy.has(path));
    const eager = linked.filter(({ isEager, reachedBy }) => isEager && reachedBy.has(path));
    const header = [
      `const { load: _$, read: _$read } = require("${from}/registry.cjs");`,
      ...needed.map(([name]) => `if (!_$read("${name}")) require("${from}/${name}");`),
      ...eager.map(({ id }) => `_$(${id});`),
      ...(tracedBy.test(path) ? [tracerHint] : []),
    ];
    files.set(
      path,
      code.replace(/^(#!.*\n)?/, (shebang) => `${shebang}${header.join("\n")}\n`),
    );
  }
  return files;
}

/** @typedef {Module & { id: number, imports: Set<Linked>, reachedBy: Set<string> }} Linked */

/** Returns a file in the format of `registry.cjs`. @param {readonly Linked[]} group */
function definitionsOf(group) {
  const lines = ['const { define, load: _$ } = require("./registry.cjs");'];
  for (const { id, path, code } of group) {
    if (/^define\(/m.test(code)) throw new Error(`a line of ${path} starts with "define("`);
    const parameters = /\bmodule\b/.test(code) ? "exports, module" : "exports";
    lines.push(`define(${id}, function (${parameters}) { // line ${lines.length + 1}`);
    lines.push(...code.trimEnd().split("\n"), "});");
  }
  return `${lines.join("\n")}\n`;
}

/** @param {readonly Module[]} modules @param {Readonly<Record<string, string>>} renamed */
function link(modules, renamed) {
  /** @type {Linked[]} */
  const linked = modules.map((module, id) => {
    return { ...module, id, imports: new Set(), reachedBy: new Set() };
  });
  const byPath = new Map(linked.map((module) => [module.path, module]));
  for (const module of linked) {
    if (/(?<![\w$])_\$(?!\{)/.test(module.code)) {
      throw new Error(`${module.path} has a name that starts with _$, which the linker reserves`);
    }
    // Importing one of our own modules has no side effects.
    module.code = withLazyImports(module.code, module.owner === undefined, (specifier) => {
      if (!specifier.startsWith(".")) return `require("${renamed[specifier] ?? specifier}")`;
      const imported = byPath.get(posix.join(posix.dirname(module.path), specifier));
      if (imported === undefined || imported.isEntry) {
        throw new Error(`${module.path} requires ${specifier}, which is missing or an entry point`);
      }
      module.imports.add(imported);
      return `_$(${imported.id})`;
    });
    if (module.path.startsWith("node_modules/")) module.code = minified(module.path, module.code);
  }
  return linked;
}

/** @param {Linked} module @param {string} entry */
function markReached(module, entry) {
  if (module.reachedBy.has(entry)) return;
  module.reachedBy.add(entry);
  for (const imported of module.imports) markReached(imported, entry);
}

/**
 * Groups the modules that the same entry points need. Names each file after the folder with the
 * most code in it, so that a stack trace says where it is.
 * @param {readonly Linked[]} modules
 */
function groupsOf(modules) {
  const reached = modules.filter(({ reachedBy }) => reachedBy.size > 0);
  /** @type {Map<string, Linked[]>} */
  const groups = new Map();
  for (const group of [
    ...Map.groupBy(reached, ({ reachedBy }) => [...reachedBy].join()).values(),
  ]) {
    /** @param {Linked[]} part */
    const sizeOf = (part) => part.reduce((sum, { code }) => sum + code.length, 0);
    const [largest] = [...Map.groupBy(group, ({ owner }) => owner).values()].sort(
      (a, b) => sizeOf(b) - sizeOf(a),
    );
    groups.set(`${largest?.[0]?.owner ?? "libraries"}-${groups.size + 1}.cjs`, group);
  }
  return groups;
}
