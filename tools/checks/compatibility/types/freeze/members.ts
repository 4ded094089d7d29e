import { compiler, type ts } from "./compiler.ts";

/** Whether users can access a member. */
export function isPublic(member: ts.Symbol): boolean {
  if (/^#|^prototype$/.test(member.name)) return false;
  // Programs can only name well-known symbols, not ones like `captureRejectionSymbol` of Node.js.
  const symbol = /^__@(\w+)@/.exec(member.name)?.[1];
  if (symbol !== undefined && !(symbol in Symbol)) return false;
  const { Private, Protected } = compiler.ModifierFlags;
  return !member.declarations?.some(
    (node) => compiler.getCombinedModifierFlags(node) & (Private | Protected),
  );
}

/** Formats a member as a property name: `size`, `"not found"`, `[Symbol.asyncDispose]`. */
export function memberName(member: ts.Symbol): string {
  const known = /^__@(\w+)@/.exec(member.name)?.[1];
  if (known !== undefined) return `[Symbol.${known}]`;
  const name = compiler.unescapeLeadingUnderscores(member.escapedName);
  return /^[\w$]+$/.test(name) && !/^\d/.test(name) ? name : JSON.stringify(name);
}

/** Formats a member as a property access: `.size`, `["not found"]`, `[Symbol.asyncDispose]`. */
export function memberAccess(member: ts.Symbol): string {
  const name = memberName(member);
  if (name.startsWith("[")) return name;
  return name.startsWith('"') ? `[${name}]` : `.${name}`;
}

/** Formats a member as an index type: `"size"`, `typeof Symbol.asyncDispose`. */
export function memberIndex(member: ts.Symbol): string {
  const name = memberName(member);
  return name.startsWith("[") ? `typeof ${name.slice(1, -1)}` : JSON.stringify(member.name);
}

/** Returns the type parameters of a class, interface or type alias. */
export function typeParametersOf(symbol: ts.Symbol, checker: ts.TypeChecker): ts.TypeParameter[] {
  const declaration = symbol.declarations?.find(
    (node) =>
      compiler.isInterfaceDeclaration(node) ||
      compiler.isClassDeclaration(node) ||
      compiler.isTypeAliasDeclaration(node),
  );
  return (declaration?.typeParameters ?? []).map(
    (node) => checker.getTypeAtLocation(node) as ts.TypeParameter,
  );
}
