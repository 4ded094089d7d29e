/** @typedef {import("./declarations.mjs").Node} Node */

/**
 * A name used by a declaration. `specifier` is set for `import("…").name`, and `member` for
 * `name.member`.
 * @typedef {object} Found
 * @property {number} start
 * @property {number} end
 * @property {string} name
 * @property {string} [specifier]
 * @property {{ name: string, end: number }} [member]
 */

/**
 * Finds every use of a local or imported name in a statement, including the name it declares.
 * @param {Node} statement
 * @returns {Found[]}
 */
export function referencesIn(statement) {
  /** @type {Found[]} */
  const found = [];
  visit(statement, new Set(), found);
  return found;
}

/**
 * The fields that can hold a name, by node type. Other nodes are searched recursively.
 * @type {Readonly<Record<string, (node: Node) => readonly (Node | null | undefined)[]>>}
 */
const names = {
  TSTypeReference: ({ typeName }) => [typeName],
  TSTypeQuery: ({ exprName }) => [exprName],
  TSInterfaceHeritage: ({ expression }) => [expression],
  TSClassImplements: ({ expression }) => [expression],
  ClassDeclaration: ({ id, superClass }) => [id, superClass],
  FunctionDeclaration: ({ id }) => [id],
  TSDeclareFunction: ({ id }) => [id],
  TSInterfaceDeclaration: ({ id }) => [id],
  TSTypeAliasDeclaration: ({ id }) => [id],
  TSEnumDeclaration: ({ id }) => [id],
  VariableDeclarator: ({ id }) => [id],
  PropertyDefinition: computedKey,
  MethodDefinition: computedKey,
  TSPropertySignature: computedKey,
  TSMethodSignature: computedKey,
  TSAbstractMethodDefinition: computedKey,
  TSAbstractPropertyDefinition: computedKey,
};

/** @param {Node} node */
function computedKey({ computed, key }) {
  return computed ? [key] : [];
}

/**
 * @param {Node} node
 * @param {ReadonlySet<string>} bound type parameters in scope
 * @param {Found[]} found
 */
function visit(node, bound, found) {
  const inner = new Set([...bound, ...typeParametersOf(node)]);
  if (node.type === "TSImportType") {
    const { start, end, source, qualifier, typeArguments } = node;
    const name = named(qualifier) ?? { name: "*", end };
    found.push({ ...name, start, specifier: source.value });
    if (typeArguments) visit(typeArguments, inner, found);
    return;
  }
  for (const place of names[node.type]?.(node) ?? []) {
    const name = named(place);
    if (name !== undefined && !inner.has(name.name)) found.push(name);
  }
  for (const value of Object.values(node)) {
    for (const child of Array.isArray(value) ? value : [value]) {
      if (typeof child?.type === "string") visit(child, inner, found);
    }
  }
}

/**
 * For `a.b.c`, returns the name `a` with member `b`. Returns `undefined` for non-names such as
 * `["x"]`.
 * @param {Node | null | undefined} node
 * @returns {Found | undefined}
 */
function named(node) {
  if (node?.type === "Identifier") {
    // A variable's identifier node also spans its type annotation.
    return { start: node.start, end: node.start + node.name.length, name: node.name };
  }
  if (node?.type === "TSQualifiedName") return memberOf(node.left, node.right);
  if (node?.type === "MemberExpression") return memberOf(node.object, node.property);
  return undefined;
}

/** @param {Node} left @param {Node} right @returns {Found | undefined} */
function memberOf(left, right) {
  const found = named(left);
  return found && { member: { name: right.name, end: right.end }, ...found };
}

/** @param {Node} node @returns {string[]} */
function typeParametersOf(node) {
  if (node.type === "TSMappedType") return [node.key.name];
  if (node.type === "TSConditionalType") return inferredIn(node.extendsType);
  const params = node.typeParameters?.params ?? [];
  return params.map((/** @type {Node} */ { name }) => name.name);
}

/** Returns the names bound by `infer`. @param {Node} node @returns {string[]} */
function inferredIn(node) {
  const own = node.type === "TSInferType" ? [node.typeParameter.name.name] : [];
  const children = Object.values(node).flat();
  return [
    ...own,
    ...children.flatMap((child) => (typeof child?.type === "string" ? inferredIn(child) : [])),
  ];
}
