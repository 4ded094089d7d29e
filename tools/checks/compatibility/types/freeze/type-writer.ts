import { compiler, type ts } from "./compiler.ts";
import { HiddenTypes } from "./hidden-types.ts";
import type { Release } from "./release.ts";

/** Whether values of a type flow out of the library or into it. */
export type Direction = "out" | "in";

export const opposite = (direction: Direction): Direction => (direction === "out" ? "in" : "out");

const { SyntaxKind, SymbolFlags } = compiler;
const { NodeBuilderFlags } = compiler;

/**
 * Prints types as they are in the release. An exported type is printed by name, so that it resolves
 * to the current definition. It is checked only once, where it is exported.
 */
export class TypeWriter {
  readonly hidden: HiddenTypes;
  readonly #release: Release;
  readonly #onUse: (symbol: ts.Symbol, direction: Direction) => void;
  readonly #printer = compiler.createPrinter({ removeComments: true });
  readonly #page = compiler.createSourceFile("x.ts", "", compiler.ScriptTarget.ES2022);
  #patterns = 0;

  /** `onUse` is called for every exported type that is printed, with its direction. */
  constructor(release: Release, onUse: (symbol: ts.Symbol, direction: Direction) => void) {
    this.#release = release;
    this.#onUse = onUse;
    this.hidden = new HiddenTypes(release, this);
  }

  /** `self` replaces `this`. `expanded` prints an alias's definition instead of its name. */
  write(type: ts.Type, direction: Direction, self = "this", expanded = false): string {
    return this.#print(this.#nodeOf(type, direction, self, expanded));
  }

  /** Prints the type of an optional parameter or member without the implied `undefined`. */
  writeOptional(type: ts.Type, direction: Direction, self = "this"): string {
    return this.#print(withoutUndefined(this.#nodeOf(type, direction, self, false)));
  }

  /** Prints a constant's type with number and boolean literals widened, as defaults may change. */
  writeConstant(type: ts.Type): string {
    const widen = (node: ts.Node): ts.Node => {
      if (compiler.isLiteralTypeNode(node)) {
        const { kind } = node.literal;
        const { NumericLiteral, TrueKeyword, FalseKeyword, NumberKeyword, BooleanKeyword } =
          SyntaxKind;
        if (kind === NumericLiteral) return compiler.factory.createKeywordTypeNode(NumberKeyword);
        const isBoolean = kind === TrueKeyword || kind === FalseKeyword;
        if (isBoolean) return compiler.factory.createKeywordTypeNode(BooleanKeyword);
      }
      return compiler.visitEachChild(node, widen, undefined);
    };
    const widened = this.#release.checker.getBaseTypeOfLiteralType(type);
    return this.#print(widen(this.#nodeOf(widened, "out", "this", false)));
  }

  #nodeOf(type: ts.Type, direction: Direction, self: string, expanded: boolean): ts.TypeNode {
    const flags =
      NodeBuilderFlags.NoTruncation |
      NodeBuilderFlags.IgnoreErrors |
      (expanded ? NodeBuilderFlags.InTypeAlias : 0);
    const node = this.#release.checker.typeToTypeNode(type, undefined, flags)!;
    const named = this.#rename(node, direction, self) as ts.TypeNode;
    return this.#isAbsentOnly(type) ? withoutUndefined(named) : named;
  }

  /**
   * Prints `<K, V extends string = "">` or nothing. In .mts files, arrow functions need the comma.
   */
  parameters(types: readonly ts.TypeParameter[], defaults = false): string {
    if (types.length === 0) return "";
    const written = types.map((type) => {
      const [constraint, preset] = [type.getConstraint(), type.getDefault()];
      const bound = constraint === undefined ? "" : ` extends ${this.write(constraint, "in")}`;
      const given = !defaults || preset === undefined ? "" : ` = ${this.write(preset, "in")}`;
      return type.symbol.name + bound + given;
    });
    return `<${written.join(", ")}${defaults ? "" : ","}>`;
  }

  #print(node: ts.Node): string {
    const text = this.#printer.printNode(compiler.EmitHint.Unspecified, node, this.#page);
    return text.replace(/\s*\n\s*/g, " ").replaceAll("Uint8Array<ArrayBufferLike>", "Uint8Array");
  }

  /** Whether an optional member may be omitted but not set to `undefined`. */
  #isAbsentOnly(type: ts.Type): boolean {
    if (!type.isUnion()) return false;
    const isUndefined = ({ flags }: ts.Type) => (flags & compiler.TypeFlags.Undefined) !== 0;
    const found = type.types.find(isUndefined);
    return found !== undefined && found !== this.#release.checker.getUndefinedType();
  }

  #rename(node: ts.Node, direction: Direction, self: string): ts.Node {
    const inner = (child: ts.Node) => this.#rename(child, direction, self);
    if (compiler.isParameter(node)) {
      const flipped = (child: ts.Node) => {
        // A destructuring pattern that renames is an error in a function type.
        if (child === node.name && !compiler.isIdentifier(child)) {
          return compiler.factory.createIdentifier(`arg${this.#patterns++}`);
        }
        const isImplied = child === node.type && node.questionToken !== undefined;
        const shorter = isImplied ? withoutUndefined(child as ts.TypeNode) : child;
        return this.#rename(shorter, opposite(direction), self);
      };
      return compiler.visitEachChild(node, flipped, undefined);
    }
    if (node.kind === SyntaxKind.ThisType) return compiler.factory.createTypeReferenceNode(self);
    if (compiler.isTypeReferenceNode(node)) {
      const name = this.#nameOf(node.typeName, direction);
      if (name === "any") return compiler.factory.createKeywordTypeNode(SyntaxKind.AnyKeyword);
      const given = node.typeArguments?.map((argument) => inner(argument) as ts.TypeNode);
      return compiler.factory.createTypeReferenceNode(name, given);
    }
    if (compiler.isTypeQueryNode(node) && !compiler.isImportTypeNode(node.exprName)) {
      const name = this.#nameOf(node.exprName, direction);
      return compiler.factory.createTypeQueryNode(compiler.factory.createIdentifier(name));
    }
    // Method parameters are bivariant, so convert to a function type for a strict check.
    if (compiler.isMethodSignature(node)) {
      const { name, questionToken, typeParameters, parameters, type } = node;
      const call = compiler.factory.createFunctionTypeNode(typeParameters, parameters, type!);
      const member = compiler.factory.createPropertySignature([], name, questionToken, call);
      return compiler.visitEachChild(member, inner, undefined);
    }
    return compiler.visitEachChild(node, inner, undefined);
  }

  #nameOf(name: ts.EntityName, direction: Direction): string {
    const last = compiler.isIdentifier(name) ? name : name.right;
    // The compiler attaches a symbol to every identifier it synthesizes, except enum members.
    const { symbol } = last as unknown as { readonly symbol?: ts.Symbol };
    if (symbol === undefined && !compiler.isIdentifier(name)) {
      const owner = this.#nameOf(name.left, direction);
      return owner === "any" ? owner : `${owner}.${last.text}`;
    }
    if (symbol === undefined || symbol.flags & SymbolFlags.TypeParameter) return last.text;
    const home = this.#release.homeOf(symbol);
    if (home !== undefined) {
      this.#onUse(symbol, direction);
      return `${home.entry.alias}.${home.name}`;
    }
    if (this.#release.isOurs(symbol)) return this.hidden.nameOf(symbol, direction);
    return this.#release.foreignName(symbol) ?? "any";
  }
}

function withoutUndefined(node: ts.TypeNode): ts.TypeNode {
  if (!compiler.isUnionTypeNode(node)) return node;
  const rest = node.types.filter(({ kind }) => kind !== SyntaxKind.UndefinedKeyword);
  return rest.length === 1 ? rest[0]! : compiler.factory.createUnionTypeNode(rest);
}
