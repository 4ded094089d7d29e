/*
 * Holds the modules of the packed file, and compiles and runs each one on first use. The
 * files next to this one are ordinary CommonJS, a sequence of:
 *
 *     define(ID, function (exports, module) { // line NUMBER
 *     …
 *     });
 *
 * Modules call `load` by the name `_$`, which cannot clash with their own names.
 *
 * Merely parsing them all costs more than most processes need in total, so `read` keeps their bytes.
 */
const { readFileSync } = require("node:fs");
const Module = require("node:module");
const { compileFunction, runInThisContext } = require("node:vm");

/** @typedef {{ exports: unknown }} Loaded */
/** @typedef {(exports: unknown, module: Loaded) => void} Factory */
/** @typedef {{ filename: string, bytes: Buffer, start: number, end: number }} Source */

/** @type {Map<number, Factory | Source>} */
const definitions = new Map();
/** @type {Map<number, Loaded>} */
const loaded = new Map();
/** @type {Set<string>} */
const filesRead = new Set();

/** False in a bundle, which lacks our files, and in a test runner's sandbox with other globals. */
const isLoadedByNode = module instanceof Module && runInThisContext("globalThis") === globalThis;
const marker = "\ndefine(";

/**
 * Makes the modules of a file available. Returns false if the caller must `require` the file instead.
 * @param {string} name
 */
function read(name) {
  if (!isLoadedByNode) return false;
  if (filesRead.has(name)) return true;
  const filename = module.filename.replace(/registry\.cjs$/, name);
  const bytes = readFileSync(filename);
  for (let start = bytes.indexOf(marker); start !== -1;) {
    const next = bytes.indexOf(marker, start + 1);
    const idStart = start + marker.length;
    const id = Number.parseInt(bytes.toString("latin1", idStart, idStart + 8), 10);
    definitions.set(id, {
      filename,
      bytes,
      start: idStart,
      end: next === -1 ? bytes.length : next,
    });
    start = next;
  }
  filesRead.add(name);
  return true;
}

/** @param {number} id @param {Factory} factory */
function define(id, factory) {
  definitions.set(id, factory);
}

/**
 * Returns the exports of a module. Like `require`, it allows cycles and retries after an error.
 * @param {number} id
 */
function load(id) {
  const known = loaded.get(id);
  if (known !== undefined) return known.exports;
  const definition = definitions.get(id);
  if (definition === undefined)
    throw new Error(`module ${id} of d-engine is missing; reinstall it`);
  const factory = typeof definition === "function" ? definition : compile(definition);
  const target = { exports: {} };
  loaded.set(id, target);
  try {
    factory(target.exports, target);
  } catch (error) {
    loaded.delete(id);
    throw error;
  }
  return target.exports;
}

/** @type {NodeJS.Require | undefined} */
let requireHere;

/** @param {Source} source @returns {Factory} */
function compile({ filename, bytes, start, end }) {
  const bodyStart = bytes.indexOf("\n", start) + 1;
  const head = bytes.toString("latin1", start, bodyStart);
  const lineOffset = Number(head.slice(head.lastIndexOf(" ")));
  const body = bytes.toString("utf8", bodyStart, bytes.lastIndexOf("\n});", end));
  const names = ["exports", "module", "_$", "require", "__filename", "__dirname"];
  const run = compileFunction(body, names, { filename, lineOffset });
  requireHere ??= Module.createRequire(filename);
  return (exports, target) => run(exports, target, load, requireHere, filename, module.path);
}

module.exports = { define, load, read };
