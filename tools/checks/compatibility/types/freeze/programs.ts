import { compiler, type ts } from "./compiler.ts";
import { GROWING, HANDED_OUT } from "./handed-out.ts";
import { HELPERS } from "./helpers.ts";
import { typeParametersOf } from "./members.ts";
import type { Entry, Release } from "./release.ts";
import { type Direction, TypeWriter } from "./type-writer.ts";
import { type Use, UseWriter } from "./uses.ts";

const { SymbolFlags } = compiler;

const notice = `// Frozen from a release by tools/checks/compatibility/types/freeze; never edited.
// biome-ignore-all lint: generated
// biome-ignore-all format: generated
// biome-ignore-all assist: generated
`;

/** Writes one program per entry point that uses all of its exports. */
export class Programs {
  readonly #release: Release;
  readonly #types: TypeWriter;
  readonly #uses: UseWriter;
  readonly #found = new Map<Entry, Use[]>();
  readonly #directions = new Map<ts.Symbol, Set<Direction>>();
  readonly #pending: [ts.Symbol, Direction][] = [];

  constructor(release: Release) {
    this.#release = release;
    this.#types = new TypeWriter(release, (symbol, direction) => this.#ask(symbol, direction));
    this.#uses = new UseWriter(release, this.#types);
    for (const entry of release.entries) this.#found.set(entry, []);
  }

  /** Returns the file contents by name. */
  write(): Map<string, string> {
    for (const entry of this.#release.entries) {
      for (const [name, symbol] of entry.names) this.#useName(entry, name, symbol);
    }
    this.#describeTypes();
    // No function takes or returns these types, so assume that users both read and construct them.
    for (const entry of this.#release.entries) {
      for (const symbol of entry.names.values()) {
        if (!(symbol.flags & SymbolFlags.Type) || this.#directions.has(symbol)) continue;
        this.#ask(symbol, "out");
        this.#ask(symbol, "in");
      }
    }
    this.#describeTypes();
    const files = new Map<string, string>();
    for (const [{ alias, specifier }, uses] of this.#found) {
      const lines = uses.map(({ name, code }) => `/* ${name} */ ${code};\n`);
      const text = [...new Set(lines.sort())].join("");
      files.set(`${alias}.mts`, this.#headed(specifier, text));
    }
    const hidden = [HELPERS, ...this.#types.hidden.declarations].join("\n");
    files.set("Hidden.mts", this.#headed("Types that users meet but cannot import", `${hidden}\n`));
    files.set(
      "names.txt",
      this.#list(({ names }) => names.keys()),
    );
    return files.set(
      "values.txt",
      this.#list(({ values }) => values),
    );
  }

  #ask(symbol: ts.Symbol, direction: Direction): void {
    if (direction === "in") {
      const isHandedOut = this.#isListed(HANDED_OUT, symbol);
      // Users may also call an input type's methods, for example from a wrapper.
      if (isHandedOut || hasMethods(symbol)) this.#ask(symbol, "out");
      if (isHandedOut) return;
    }
    const directions = this.#directions.get(symbol) ?? new Set();
    this.#directions.set(symbol, directions);
    if (directions.has(direction)) return;
    directions.add(direction);
    this.#pending.push([symbol, direction]);
  }

  /** A type can move to another package, so any name under which it is exported counts. */
  #isListed(list: ReadonlySet<string>, symbol: ts.Symbol): boolean {
    const { name } = this.#release.homeOf(symbol)!;
    return this.#release.entries.some(
      ({ alias, names }) => names.get(name) === symbol && list.has(`${alias}.${name}`),
    );
  }

  #useName(entry: Entry, name: string, symbol: ts.Symbol): void {
    const uses = this.#found.get(entry)!;
    const written = `${entry.alias}.${name}`;
    const home = this.#release.homeOf(symbol);
    const original = home && `${home.entry.alias}.${home.name}`;
    const isValue = entry.values.has(name);
    if (original !== undefined && original !== written) {
      if (isValue) uses.push({ name, code: `(): typeof ${original} => ${written}` });
      if (symbol.flags & SymbolFlags.Type)
        uses.push({ name, code: this.#same(symbol, written, original) });
      return;
    }
    if (symbol.flags & SymbolFlags.ValueModule || !this.#release.isOurs(symbol)) {
      uses.push({ name, code: `export type { ${name} } from "${entry.specifier}"` });
      if (isValue) uses.push({ name, code: `() => ${written}` });
      return;
    }
    if (isValue) uses.push(...this.#uses.ofValue(symbol, name, written));
    if (symbol.flags & SymbolFlags.Class) this.#ask(symbol, "out");
  }

  /** Checks that a type exported by two packages is assignable in both directions. */
  #same(symbol: ts.Symbol, one: string, other: string): string {
    const parameters = typeParametersOf(symbol, this.#release.checker);
    const names = parameters.map((parameter) => parameter.symbol.name).join(", ");
    const [first, second] = [one, other].map((type) => (names === "" ? type : `${type}<${names}>`));
    const generic = this.#types.parameters(parameters);
    return `${generic}(one: ${first}, other: ${second}): [${second}, ${first}] => [one, other]`;
  }

  #describeTypes(): void {
    for (let next = this.#pending.pop(); next !== undefined; next = this.#pending.pop()) {
      const [symbol, direction] = next;
      const { entry, name } = this.#release.homeOf(symbol)!;
      if (entry.alias.startsWith("Proto") || !this.#release.isOurs(symbol)) continue;
      if (!(symbol.flags & SymbolFlags.Type)) continue;
      if (direction === "in" && symbol.flags & SymbolFlags.Class) continue;
      const written = `${entry.alias}.${name}`;
      if (direction === "out" && this.#isListed(GROWING, symbol)) continue;
      const uses =
        direction === "out"
          ? this.#uses.asGiven(symbol, name, written)
          : this.#uses.asMade(symbol, name, written);
      this.#found.get(entry)!.push(...uses);
    }
  }

  /** Lists exports, one per line: `@d-engine/client connect`. */
  #list(namesOf: (entry: Entry) => Iterable<string>): string {
    const lines = this.#release.entries.flatMap((entry) =>
      [...namesOf(entry)].sort().map((name) => `${entry.specifier} ${name}\n`),
    );
    return lines.join("");
  }

  /** Prepends the title and the imports that `text` needs. */
  #headed(title: string, text: string): string {
    const imports = this.#release.entries
      .filter(({ alias }) => new RegExp(`\\b${alias}\\.`).test(text))
      .map(({ alias, specifier }) => `import * as ${alias} from "${specifier}";\n`);
    if (/\bHidden\./.test(text)) imports.push(`import type * as Hidden from "./Hidden.mjs";\n`);
    return `// ${title}\n${notice}${imports.join("")}\n${text}`;
  }
}

function hasMethods(symbol: ts.Symbol): boolean {
  const members = symbol.flags & SymbolFlags.Interface ? [...(symbol.members?.values() ?? [])] : [];
  return members.some(({ flags }) => flags & SymbolFlags.Method);
}
