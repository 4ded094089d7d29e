/** @typedef {import("./declarations.mjs").Node} Node */

/**
 * A name that a declaration uses. It has a `specifier` in `import("…").name`, and a `member` in
 * `name.member`.
 * @typedef {object} Found
 * @property {number} start
 * @property {number} end
 * @property {string} name
 * @property {string} [specifier]
 * @property {{ name: string, end: number }} [member]
 */

/**
 * All places in a statement where a name of its file, or of another one, stands: its own name too.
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
 * Where each kind of node may name something. Whatever is not listed is looked through for these.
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
 * @param {ReadonlySet<string>} bound type parameters that hold here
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
 * Of `a.b.c` the name `a` with its member `b`; nothing for what is no name, such as the key in `["x"]`.
 * @param {Node | null | undefined} node
 * @returns {Found | undefined}
 */
function named(node) {
  if (node?.type === "Identifier") {
    // The node of a variable's name includes its type.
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

/** Names that `infer` gives, which hold in both branches behind it. @param {Node} node @returns {string[]} */
function inferredIn(node) {
  const own = node.type === "TSInferType" ? [node.typeParameter.name.name] : [];
  const children = Object.values(node).flat();
  return [
    ...own,
    ...children.flatMap((child) => (typeof child?.type === "string" ? inferredIn(child) : [])),
  ];
}
