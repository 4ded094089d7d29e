/**
 * Reads `.d.ts` files name by name, tracking where each is declared and what it refers to. Taking
 * whole files would pull in every name of a package, including types of libraries that users have
 * not installed.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseAst } from "rolldown/parseAst";
import { referencesIn } from "./references.mjs";

/**
 * A node of the syntax tree; its other fields depend on `type`.
 * @typedef {{ type: string, start: number, end: number, [field: string]: any }} Node
 */

/**
 * A resolved name: our own declaration (`from` is a file) or a library's.
 * @typedef {{ own: boolean, from: string, name: string }} Target
 */

/**
 * A statement that declares a name. Its references are offsets into `text`.
 * @typedef {object} Piece
 * @property {string} comment
 * @property {string} text
 * @property {{ start: number, end: number, target: Target }[]} references
 */

/**
 * The origin of a name: another file, a library, or (without `specifier`) this file.
 * @typedef {{ specifier: string | undefined, name: string, typeOnly: boolean, comment?: string }} Link
 */

/**
 * @typedef {object} DeclarationFile
 * @property {string} text
 * @property {Map<string, Node[]>} declared the statements that declare each name
 * @property {Map<string, Link>} imported
 * @property {Map<string, Link>} exported
 * @property {string[]} stars the specifiers of `export *` statements
 */

/** Name of the virtual file that holds replacements for TypeScript's built-in types. */
const language = "language";

/** The built-in `AsyncIterableIterator` takes several type arguments only since TypeScript 5.6. */
const languageTypes = `
export interface AsyncIterableIterator<T, TReturn = any, TNext = any> extends AsyncIterator<T, TReturn, TNext> {
    [Symbol.asyncIterator](): AsyncIterableIterator<T, TReturn, TNext>;
}`;

/** Resolves every declaration reachable from our own. */
export class Declarations {
  /** @type {Map<string, DeclarationFile>} */
  #files = new Map();
  #ownFile;

  /**
   * @param {(specifier: string) => string | undefined} ownFile finds a workspace package's types
   */
  constructor(ownFile) {
    this.#ownFile = ownFile;
    this.#files.set(language, readText(language, languageTypes));
  }

  /**
   * Returns every name that a file exports.
   * @param {string} path
   * @returns {Map<string, { target: Target, typeOnly: boolean, comment?: string | undefined }>}
   */
  exportsOf(path) {
    return new Map([...this.namesOf(path)].map((name) => [name, this.#exportedBy(path, name)]));
  }

  /**
   * Returns the statements that declare one of our names.
   * @param {Target} target
   * @returns {Piece[]}
   */
  piecesOf({ from, name }) {
    const { text, declared } = this.#file(from);
    return (declared.get(name) ?? []).map((statement) => {
      const { start, end } = statement.declaration ?? statement;
      const references = referencesIn(statement).flatMap((found) => {
        const meaning = this.#meaning(from, found);
        if (meaning === undefined) return [];
        const { target, end: until } = meaning;
        return [{ start: found.start - start, end: until - start, target }];
      });
      const comment = /\/\*\*(?:(?!\*\/).)*\*\/\s*$/s.exec(text.slice(0, statement.start));
      return { comment: comment?.[0].trim() ?? "", text: text.slice(start, end), references };
    });
  }

  /**
   * Resolves a reference to its target and end offset. Returns `undefined` for built-ins such as
   * `Promise`.
   * @param {string} path
   * @param {import("./references.mjs").Found} reference
   * @returns {{ target: Target, end: number } | undefined}
   */
  #meaning(path, { name, specifier, end, member }) {
    const { declared, imported } = this.#file(path);
    if (specifier === undefined && declared.has(name)) {
      return { target: { own: true, from: path, name }, end };
    }
    const link = specifier === undefined ? imported.get(name) : { specifier, name };
    if (link === undefined) {
      const isReplaced = this.#file(language).declared.has(name);
      return isReplaced ? { target: { own: true, from: language, name }, end } : undefined;
    }
    const { target } = this.#follow(path, link);
    if (!target.own || target.name !== "*") return { target, end };
    // A namespace import exists only in the importing file, so resolve the member instead.
    if (member === undefined)
      throw new Error(`${path} refers to the whole namespace of ${target.from}`);
    return { target: this.#exportedBy(target.from, member.name).target, end: member.end };
  }

  /**
   * @param {string} path
   * @param {{ specifier: string | undefined, name: string, typeOnly?: boolean }} link
   * @returns {{ target: Target, typeOnly: boolean }}
   */
  #follow(path, { specifier, name, typeOnly = false }) {
    if (specifier === undefined) {
      const { declared, imported } = this.#file(path);
      if (declared.has(name)) return { target: { own: true, from: path, name }, typeOnly };
      const link = imported.get(name);
      if (link === undefined)
        throw new Error(`${path} exports ${name}, which it neither declares nor imports`);
      const found = this.#follow(path, link);
      return { ...found, typeOnly: typeOnly || found.typeOnly };
    }
    const file = this.#find(path, specifier);
    if (file === undefined) return { target: { own: false, from: specifier, name }, typeOnly };
    if (name === "*") return { target: { own: true, from: file, name }, typeOnly };
    const found = this.#exportedBy(file, name);
    return { ...found, typeOnly: typeOnly || found.typeOnly };
  }

  /** Lists the names that a file exports. @param {string} path @returns {Set<string>} */
  namesOf(path) {
    const { exported, stars } = this.#file(path);
    return new Set([
      ...exported.keys(),
      ...stars.flatMap((star) => [...this.namesOf(this.#own(path, star))]),
    ]);
  }

  /**
   * @param {string} path
   * @param {string} name
   * @returns {{ target: Target, typeOnly: boolean, comment?: string | undefined }}
   */
  #exportedBy(path, name) {
    const { exported, stars } = this.#file(path);
    const link = exported.get(name);
    if (link !== undefined) return { ...this.#follow(path, link), comment: link.comment };
    const star = stars.find((other) => this.namesOf(this.#own(path, other)).has(name));
    if (star === undefined) throw new Error(`${path} does not export ${name}`);
    return this.#exportedBy(this.#own(path, star), name);
  }

  /** @param {string} path @param {string} specifier */
  #own(path, specifier) {
    const file = this.#find(path, specifier);
    if (file === undefined)
      throw new Error(`${path} has an export * from the external package ${specifier}`);
    return file;
  }

  /** @param {string} path @param {string} specifier */
  #find(path, specifier) {
    if (!specifier.startsWith(".")) return this.#ownFile(specifier);
    const plain = join(dirname(path), specifier.replace(/\.js$/, ""));
    return [`${plain}.d.ts`, join(plain, "index.d.ts")].find((file) => existsSync(file));
  }

  /** @param {string} path */
  #file(path) {
    let file = this.#files.get(path);
    if (file === undefined) {
      file = readText(path, readFileSync(path, "utf8"));
      this.#files.set(path, file);
    }
    return file;
  }
}

/** @param {string} path @param {string} text @returns {DeclarationFile} */
function readText(path, text) {
  /** @type {DeclarationFile} */
  const file = { text, declared: new Map(), imported: new Map(), exported: new Map(), stars: [] };
  const program = /** @type {any} */ (parseAst(text, { lang: "dts" }, path));
  for (const statement of /** @type {Node[]} */ (program.body)) readStatement(file, statement);
  return file;
}

/** @param {DeclarationFile} file @param {Node} statement */
function readStatement(file, statement) {
  const specifier = statement.source?.value;
  if (statement.type === "ImportDeclaration") {
    for (const { type, imported, local, importKind } of statement.specifiers) {
      const name =
        type === "ImportSpecifier"
          ? imported.name
          : type === "ImportDefaultSpecifier"
            ? "default"
            : "*";
      const typeOnly = statement.importKind === "type" || importKind === "type";
      file.imported.set(local.name, { specifier, name, typeOnly });
    }
  } else if (statement.type === "ExportAllDeclaration") {
    if (statement.exported === null) file.stars.push(specifier);
    else file.exported.set(statement.exported.name, { specifier, name: "*", typeOnly: false });
  } else if (statement.type === "ExportNamedDeclaration" && statement.declaration === null) {
    let previousEnd = statement.start;
    for (const { local, exported, exportKind, start, end } of statement.specifiers) {
      // A comment on a re-exported name marks it as deprecated.
      const comment = /\/\*\*.*\*\//s.exec(file.text.slice(previousEnd, start))?.[0] ?? "";
      previousEnd = end;
      const typeOnly = statement.exportKind === "type" || exportKind === "type";
      file.exported.set(exported.name, { specifier, name: local.name, typeOnly, comment });
    }
  } else {
    for (const name of namesDeclaredBy(statement.declaration ?? statement)) {
      file.declared.set(name, [...(file.declared.get(name) ?? []), statement]);
      if (statement.type !== "ExportNamedDeclaration") continue;
      file.exported.set(name, { specifier: undefined, name, typeOnly: false });
    }
  }
}

/** @param {Node} declaration @returns {string[]} */
function namesDeclaredBy(declaration) {
  if (declaration.type !== "VariableDeclaration") return [declaration.id.name];
  return declaration.declarations.map((/** @type {Node} */ { id }) => id.name);
}
