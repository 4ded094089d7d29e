/** Bundles the types of all packages: one file per entry point, plus one for shared types. */
import { isBuiltin } from "node:module";
import { posix } from "node:path";
import { Declarations } from "./declarations.mjs";

/**
 * @typedef {import("./declarations.mjs").Target} Target
 * @typedef {import("./declarations.mjs").Piece} Piece
 */

const shared = "shared-types";

/**
 * @param {Readonly<Record<string, string>>} entries the `.d.ts` file of each entry, by name
 * @param {(specifier: string) => string | undefined} ownFile finds a workspace package's types
 * @returns {Map<string, string>} file contents by entry name, without extension
 */
export function joinTypes(entries, ownFile) {
  const declarations = new Declarations(ownFile);
  const places = assignFiles(entries, declarations);
  const offered = Object.values(entries).flatMap((path) => [
    ...declarations.exportsOf(path).values(),
  ]);
  // Exported types are named first, so compiler errors show the names that users know.
  const names = namesFor([...offered.map(({ target }) => idOf(target)), ...places.keys()]);
  const files = new Map([...Object.keys(entries), shared].map((name) => [name, new Output(name)]));
  /** @param {Output} file @param {Target} target */
  const use = (file, target) => {
    const name = /** @type {string} */ (names.get(idOf(target)));
    const home = places.get(idOf(target))?.home;
    if (!target.own) file.importForeign(target, name);
    else if (home !== file.name) file.importOwn(/** @type {string} */ (home), name);
    return name;
  };
  for (const { target, pieces, home } of places.values()) {
    if (!target.own) continue;
    const file = /** @type {Output} */ (files.get(home));
    for (const piece of pieces) file.declare(piece, (other) => use(file, other));
    if (home === shared) file.export(/** @type {string} */ (names.get(idOf(target))));
  }
  for (const [entry, path] of Object.entries(entries)) {
    const file = /** @type {Output} */ (files.get(entry));
    for (const [name, { target, typeOnly, comment }] of declarations.exportsOf(path)) {
      file.export(use(file, target), name, typeOnly, comment);
    }
  }
  return new Map([...files].map(([name, file]) => [name, file.text()]));
}

/** @param {Target} target */
const idOf = ({ from, name }) => `${from}\0${name}`;

/**
 * Collects every declaration that the entry points need, and assigns it an output file.
 * @param {Readonly<Record<string, string>>} entries
 * @param {Declarations} declarations
 */
function assignFiles(entries, declarations) {
  /** @type {Map<string, { target: Target, pieces: readonly Piece[], home: string }>} */
  const places = new Map();
  for (const [entry, path] of Object.entries(entries)) {
    // Worklist: grows during iteration until it holds all transitive dependencies.
    const needed = new Map(
      [...declarations.exportsOf(path).values()].map(({ target }) => [idOf(target), target]),
    );
    for (const [id, target] of needed) {
      const known = places.get(id);
      const pieces = known?.pieces ?? (target.own ? declarations.piecesOf(target) : []);
      places.set(id, { target, pieces, home: known === undefined ? entry : shared });
      for (const { references } of pieces) {
        for (const reference of references) needed.set(idOf(reference.target), reference.target);
      }
    }
  }
  return places;
}

/**
 * Gives each target a unique name, because any two may end up in the same file.
 * @param {Iterable<string>} ids
 */
function namesFor(ids) {
  const names = new Map();
  const taken = new Set();
  for (const id of new Set(ids)) {
    const [from = "", own = ""] = id.split("\0");
    // Default and namespace imports are named after their library.
    const wanted = own === "default" || own === "*" ? from.replace(/\W+/g, "_") : own;
    let name = wanted;
    for (let number = 2; taken.has(name); number++) name = `${wanted}_${number}`;
    taken.add(name);
    names.set(id, name);
  }
  return names;
}

/** An output declaration file. */
class Output {
  #imports = new Set();
  /** @type {string[]} */
  #declarations = [];
  /** @type {string[]} */
  #exports = [];

  /** @param {string} name */
  constructor(name) {
    this.name = name;
  }

  /** @param {Target} target @param {string} name */
  importForeign({ from, name: original }, name) {
    // This file is CommonJS, but the imported module may be ESM or CommonJS.
    const how = isBuiltin(from) ? "" : ' with { "resolution-mode": "import" }';
    const what = original === "*" ? `* as ${name}` : `{ ${renamed(original, name)} }`;
    this.#imports.add(`import type ${what} from "${from}"${how};`);
  }

  /** @param {string} home @param {string} name */
  importOwn(home, name) {
    const path = posix.relative(posix.dirname(`/${this.name}`), `/${home}.cjs`);
    this.#imports.add(`import { ${name} } from "${path.startsWith(".") ? path : `./${path}`}";`);
  }

  /** @param {Piece} piece @param {(target: Target) => string} nameOf */
  declare({ comment, text, references }, nameOf) {
    let declared = text;
    const fromTheEnd = [...references].sort((one, other) => other.start - one.start);
    for (const { start, end, target } of fromTheEnd) {
      declared = declared.slice(0, start) + nameOf(target) + declared.slice(end);
    }
    this.#declarations.push(comment === "" ? declared : `${comment}\n${declared}`);
  }

  /** @param {string} name @param {string} [as] @param {boolean} [typeOnly] @param {string} [comment] */
  export(name, as = name, typeOnly = false, comment = "") {
    this.#exports.push(`${comment && `${comment} `}${typeOnly ? "type " : ""}${renamed(name, as)}`);
  }

  text() {
    const exported = `export {\n${this.#exports.map((name) => `  ${name},\n`).join("")}};`;
    return `${[...this.#imports, ...this.#declarations, exported].join("\n")}\n`;
  }
}

/** @param {string} name @param {string} as */
function renamed(name, as) {
  return name === as ? name : `${name} as ${as}`;
}
