import { compiler, type ts } from "./compiler.ts";
import { HANDED_OUT, MEMBER_NAMES, VENDORED, WIRING } from "./handed-out.ts";
import { isPublic, memberName, typeParametersOf } from "./members.ts";
import type { Release } from "./release.ts";
import type { Direction, TypeWriter } from "./type-writer.ts";

const handedOut = new Set([...HANDED_OUT].map((name) => name.split(".")[1]));

/**
 * Types that users encounter but cannot import, such as a member's type. Frozen programs cannot
 * name them either, so they use a structural copy.
 */
export class HiddenTypes {
  readonly #release: Release;
  readonly #writer: TypeWriter;
  readonly #names = new Map<ts.Symbol, Map<Direction, string>>();
  readonly #taken = new Set<string>();
  readonly #declarations: string[] = [];

  constructor(release: Release, writer: TypeWriter) {
    this.#release = release;
    this.#writer = writer;
  }

  /** The declarations of all requested types, sorted. */
  get declarations(): readonly string[] {
    return [...this.#declarations].sort();
  }

  /** Returns a type's name in frozen programs, declaring the type on first use. */
  nameOf(symbol: ts.Symbol, direction: Direction): string {
    // A structural copy is not assignable to a class with private members, and only the library
    // creates instances of such classes.
    if (direction === "in" && this.#isSealed(symbol)) return "any";
    // The root package hides some types that the workspace packages export, and adds a numeric
    // suffix to clashing names.
    const plain = symbol.name.replace(/_\d+$/, "");
    if (VENDORED.has(plain) || (direction === "in" && handedOut.has(plain))) return "any";
    // Enums are nominal, so no copy is compatible with the original.
    if (symbol.flags & compiler.SymbolFlags.Enum) return "any";
    if (WIRING.has(symbol.name)) return "unknown";
    const names = this.#names.get(symbol) ?? new Map<Direction, string>();
    this.#names.set(symbol, names);
    const known = names.get(direction);
    if (known !== undefined) return `Hidden.${known}`;
    const name = this.#newName(symbol.name + (direction === "in" ? "Given" : ""));
    names.set(direction, name);
    this.#declarations.push(this.#declare(symbol, name, direction));
    return `Hidden.${name}`;
  }

  #isSealed(symbol: ts.Symbol): boolean {
    if (!(symbol.flags & compiler.SymbolFlags.Class)) return false;
    const members = this.#release.checker.getDeclaredTypeOfSymbol(symbol).getProperties();
    return !members.every(isPublic);
  }

  #newName(wanted: string): string {
    let name = wanted;
    for (let count = 2; this.#taken.has(name); count++) name = `${wanted}${count}`;
    this.#taken.add(name);
    return name;
  }

  #declare(symbol: ts.Symbol, name: string, direction: Direction): string {
    const { checker } = this.#release;
    const type = checker.getDeclaredTypeOfSymbol(symbol);
    const head = name + this.#writer.parameters(typeParametersOf(symbol, checker), true);
    if (symbol.flags & compiler.SymbolFlags.TypeAlias) {
      // Users cannot depend on an unexported string union being complete, so it may grow.
      const isText = type.isUnion() && type.types.every((each) => each.isStringLiteral());
      const mayGrow = isText && !MEMBER_NAMES.has(symbol.name);
      if (mayGrow && direction === "out") return `export type ${head} = string;`;
      return `export type ${head} = ${this.#writer.write(type, direction, "this", true)};`;
    }
    const members = checker
      .getPropertiesOfType(type)
      .filter(isPublic)
      .map((member) => {
        const optional = member.flags & compiler.SymbolFlags.Optional ? "?" : "";
        const written = this.#writer.write(checker.getTypeOfSymbol(member), direction);
        return `  readonly ${memberName(member)}${optional}: ${written};\n`;
      });
    return `export interface ${head} {\n${members.join("")}}`;
  }
}
