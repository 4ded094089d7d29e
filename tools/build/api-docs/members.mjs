/** Chooses the members that the reference prints under an export, so that each is printed once. */
import { makeRecursiveVisitor, ReflectionKind, ReflectionType } from "typedoc";

/**
 * @typedef {import("typedoc").DeclarationReflection} Declaration
 * @typedef {import("typedoc").Reflection} Reflection
 * @typedef {Omit<import("./outline.mjs").Layout, "sharesWith"> & { sharesWith?: Declaration }} Layout
 */

/**
 * @param {Declaration} declaration
 * @param {Layout} layout
 * @param {(reflection: Reflection) => unknown} hasHeading
 * @returns {{ own: Declaration[], shared: string[] }} the members to print, and the names of those
 *   that are printed under `layout.sharesWith`
 */
export function membersOf(declaration, layout, hasHeading) {
  const { sharesWith, differs = [], first = [], omit = [], isWhole = false } = layout;
  if (omit === "all") return { own: [], shared: [] };
  const all = childrenOf(declaration);
  const names = new Set(all.map(({ name }) => name));
  const unknown = [...differs, ...first, ...omit].filter((name) => !names.has(name));
  if (unknown.length > 0) {
    throw new Error(`outline.mjs: ${declaration.name} has no member ${unknown.join(", ")}`);
  }
  const others = sharesWith === undefined ? [] : childrenOf(sharesWith).map(({ name }) => name);
  const isPrinted = (/** @type {Declaration} */ member) => {
    if (omit.includes(member.name) || member.flags.isExternal || member.isDeprecated())
      return false;
    if (others.includes(member.name)) return differs.includes(member.name);
    // An undocumented constructor is one that only the library calls.
    if (member.kindOf(ReflectionKind.Constructor)) {
      return member.signatures?.some((signature) => signature.hasComment());
    }
    return isWhole || !isPrintedByBase(declaration, member, hasHeading);
  };
  const rank = (/** @type {Declaration} */ { name }) =>
    first.includes(name) ? first.indexOf(name) : first.length;
  return {
    own: all.filter(isPrinted).sort((one, other) => rank(one) - rank(other)),
    shared: others.filter((name) => names.has(name)),
  };
}

/** @param {Declaration} declaration @returns {Declaration[]} */
export function childrenOf(declaration) {
  const { type } = declaration;
  return (type instanceof ReflectionType ? type.declaration : declaration).children ?? [];
}

/** Returns the exports that a type mentions. @param {import("typedoc").SomeType | undefined} type */
export function referencesIn(type) {
  /** @type {Reflection[]} */
  const found = [];
  type?.visit(
    makeRecursiveVisitor({
      reference: ({ reflection }) => {
        if (reflection !== undefined) found.push(reflection);
      },
    }),
  );
  return found;
}

/** @param {Declaration} owner @param {Declaration} member @param {(reflection: Reflection) => unknown} hasHeading */
function isPrintedByBase(owner, member, hasHeading) {
  const base = baseOf(member);
  if (base !== undefined && hasHeading(base)) return true;
  // TypeDoc does not trace every member of `Omit<Base, …>` back to `Base`.
  const bases = (owner.extendedTypes ?? []).flatMap(referencesIn).filter(hasHeading);
  return member.flags.isInherited && bases.some((one) => one.getChildByName([member.name]));
}

/** Returns the exported type that a member is inherited from. @param {Declaration} member */
function baseOf({ inheritedFrom }) {
  const source = inheritedFrom?.reflection;
  if (!source?.isDeclaration()) return source?.parent;
  // If two types inherit from one that is not exported, TypeDoc links the second to the first.
  const hasHiddenBase = source.inheritedFrom !== undefined && !source.inheritedFrom.reflection;
  const [named] = (inheritedFrom?.name ?? "").split(".");
  const isSibling = hasHiddenBase && named !== source.parent?.name && named !== "Omit";
  return isSibling ? undefined : source.parent;
}
