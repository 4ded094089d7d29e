import { parseAst } from "rolldown/parseAst";

/**
 * @typedef {{ type: string, start: number, end: number, [field: string]: any }} Node
 * @typedef {{ start: number, end: number, text: string }} Edit
 */

/**
 * Rewrites a CommonJS module from the bundler so that each import is evaluated when it is first used:
 *
 *     const require_b = require("./b.cjs");    let _$0;
 *     const f = () => require_b.g();           const f = () => (_$0??=_$(7)).g();
 *
 * An import stays eager if its name occurs in any other way than before a dot, which includes a
 * local variable that shadows it.
 *
 * @param {string} code
 * @param {boolean} hasSideEffects whether to keep imports that have no name. The bundler leaves
 *   them where it has inlined a constant.
 * @param {(specifier: string) => string} loaderOf returns the expression that replaces a `require`
 */
export function withLazyImports(code, hasSideEffects, loaderOf) {
  /** @type {Node} */
  const program = parseAst(code);
  const imports = importsOf(program, code, loaderOf);
  const declarations = new Set([...imports.values()].flatMap(({ statements }) => statements));
  /** @type {Edit[]} */
  const edits = [];
  visit(program, undefined, (node, parent) => {
    if (declarations.has(node)) return false;
    if (parent === program && node.expression?.type && specifierOf(node.expression)) {
      if (!hasSideEffects) edits.push(edit(node, ""));
      return hasSideEffects;
    }
    const specifier = specifierOf(node);
    if (specifier !== undefined) edits.push(edit(node, loaderOf(specifier)));
    const found = node.type === "Identifier" ? imports.get(node.name) : undefined;
    if (found === undefined) return true;
    if (parent?.type === "MemberExpression" && parent.object === node) found.uses.push(node);
    else found.isEager = true;
    return true;
  });
  // There are thousands of imports and uses, so one declaration and no spaces save 60 KB.
  const lazy = [...imports.values()].filter(({ isEager }) => !isEager);
  const variables = lazy.map((_, index) => `_$${index.toString(36)}`);
  for (const [name, found] of imports) {
    const { statements, loader, uses, isEager } = found;
    const variable = variables[lazy.indexOf(found)];
    const shared = found === lazy[0] ? `let ${variables.join(",")};` : "";
    const declaration = isEager ? `let ${name} = ${loader};` : shared;
    for (const [at, statement] of statements.entries()) {
      const text = at === 0 ? declaration : "";
      const dropsLine = text === "" && code[statement.end] === "\n";
      edits.push({ start: statement.start, end: statement.end + (dropsLine ? 1 : 0), text });
    }
    if (!isEager) edits.push(...uses.map((use) => edit(use, `(${variable}??=${loader})`)));
  }
  return applied(code, edits);
}

/**
 * Finds the top-level `const name = require("…")` statements. The bundler follows a default import
 * with `name = __toESM(name)`, which becomes part of the loader.
 * @param {Node} program @param {string} code @param {(specifier: string) => string} loaderOf
 */
function importsOf(program, code, loaderOf) {
  /** @type {Map<string, { statements: Node[], loader: string, uses: Node[], isEager: boolean }>} */
  const imports = new Map();
  for (const statement of program.body) {
    const [{ id, init } = {}, ...others] = statement.declarations ?? [];
    const specifier = init ? specifierOf(init) : undefined;
    if (specifier !== undefined && id.type === "Identifier" && others.length === 0) {
      const loader = loaderOf(specifier);
      imports.set(id.name, { statements: [statement], loader, uses: [], isEager: false });
    }
    const text = code.slice(statement.start, statement.end);
    const [, name = "", runtime, rest] = /^(\S+) = (\S+)\.__toESM\(\1(.*)\);$/.exec(text) ?? [];
    const [converted, helpers] = [imports.get(name), imports.get(runtime ?? "")];
    if (converted === undefined || helpers === undefined) continue;
    converted.statements.push(statement);
    converted.loader = `${helpers.loader}.__toESM(${converted.loader}${rest})`;
  }
  return imports;
}

/** Returns the argument of `require("…")`. @param {Node} node @returns {string | undefined} */
function specifierOf({ type, callee, arguments: args }) {
  const isRequire = type === "CallExpression" && callee.name === "require";
  return isRequire && typeof args[0]?.value === "string" ? args[0].value : undefined;
}

/**
 * Walks a syntax tree. `onNode` returns whether to enter the node.
 * @param {Node} node @param {Node | undefined} parent
 * @param {(node: Node, parent: Node | undefined) => boolean} onNode
 */
function visit(node, parent, onNode) {
  if (!onNode(node, parent)) return;
  for (const child of Object.values(node).flat()) {
    if (typeof child?.type === "string") visit(child, node, onNode);
  }
}

/** @param {Node} node @param {string} text @returns {Edit} */
function edit({ start, end }, text) {
  return { start, end, text };
}

/** @param {string} code @param {Edit[]} edits that do not overlap */
function applied(code, edits) {
  let [result, at] = ["", 0];
  for (const { start, end, text } of edits.sort((a, b) => a.start - b.start)) {
    result += code.slice(at, start) + text;
    at = end;
  }
  return result + code.slice(at);
}
