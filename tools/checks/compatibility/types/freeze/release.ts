import { join, sep } from "node:path";
import { compiler, type ts } from "./compiler.ts";
import type { EntryPoint } from "./entries.ts";

/** An entry point with its exports. */
export interface Entry extends EntryPoint {
  /** Exported symbols by name, with aliases resolved. */
  readonly names: ReadonlyMap<string, ts.Symbol>;
  /** The names that exist at runtime. */
  readonly values: ReadonlySet<string>;
}

/** A built checkout of the released version, as the compiler sees it. */
export class Release {
  readonly checker: ts.TypeChecker;
  readonly entries: readonly Entry[];
  /** The entry point and name by which frozen programs refer to each symbol: `Client.Lease`. */
  readonly #homes = new Map<ts.Symbol, { readonly entry: Entry; readonly name: string }>();
  readonly #globals: ReadonlySet<ts.Symbol>;
  readonly #folder: string;
  readonly #program: ts.Program;

  constructor(folder: string, found: readonly EntryPoint[]) {
    this.#folder = `${folder.replaceAll(sep, "/")}/`;
    this.#program = compiler.createProgram(
      found.map(({ file }) => file),
      {
        module: compiler.ModuleKind.NodeNext,
        target: compiler.ScriptTarget.ES2022,
        lib: ["lib.es2022.d.ts", "lib.esnext.disposable.d.ts"],
        types: ["node"],
        // The compiler resolves @types/node relative to this path.
        configFilePath: join(folder, "tsconfig.json"),
        strict: true,
        exactOptionalPropertyTypes: true,
      },
    );
    this.checker = this.#program.getTypeChecker();
    const { Type, Namespace } = compiler.SymbolFlags;
    const anywhere = this.#program.getSourceFile(found[0]!.file)!;
    this.#globals = new Set(this.checker.getSymbolsInScope(anywhere, Type | Namespace));
    this.entries = found.map(({ specifier, alias, file }) => {
      const module = this.checker.getSymbolAtLocation(this.#program.getSourceFile(file)!)!;
      const names = this.#namesOf(module);
      const values = new Set([...names.keys()].filter((name) => this.#isValue(module, name)));
      return { specifier, file, alias, names, values };
    });
    this.#nameUnions();
    // A name that several packages export is taken from the one that declares it.
    for (const own of [true, false]) {
      for (const entry of this.entries) this.#settle(entry, own);
    }
  }

  /** Returns where a symbol is exported, or `undefined` if no entry point exports it. */
  homeOf(symbol: ts.Symbol): { readonly entry: Entry; readonly name: string } | undefined {
    return this.#homes.get(symbol);
  }

  /** Whether a symbol is declared by a package of this project. */
  isOurs(symbol: ts.Symbol): boolean {
    const file = symbol.declarations?.[0]?.getSourceFile().fileName;
    if (!file?.startsWith(this.#folder)) return false;
    return !/(?:^|\/)node_modules\//.test(file.slice(this.#folder.length));
  }

  /** Returns how to write a built-in, Node.js or third-party type, if it can be named. */
  foreignName(symbol: ts.Symbol): string | undefined {
    const { parent } = symbol as unknown as { readonly parent?: ts.Symbol };
    if (parent === undefined) return this.#globals.has(symbol) ? symbol.name : undefined;
    if (parent.name === "__global") return symbol.name;
    const module = /^"(.*)"$/.exec(parent.name)?.[1];
    if (module === undefined) {
      const outer = this.foreignName(parent);
      return outer && `${outer}.${symbol.name}`;
    }
    const installed = /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(module)?.[1];
    if (installed !== undefined && !this.#isExportedBy(installed, symbol)) return undefined;
    return `import("${installed ?? module}").${symbol.name}`;
  }

  #isExportedBy(specifier: string, symbol: ts.Symbol): boolean {
    const options = this.#program.getCompilerOptions();
    const from = this.entries[0]!.file;
    const { resolvedModule } = compiler.resolveModuleName(specifier, from, options, compiler.sys);
    const file = this.#program.getSourceFile(resolvedModule?.resolvedFileName ?? "");
    const module = file && this.checker.getSymbolAtLocation(file);
    return module !== undefined && this.#namesOf(module).get(symbol.name) === symbol;
  }

  #isValue(module: ts.Symbol, name: string): boolean {
    const found = this.checker.getExportsOfModule(module).find((symbol) => symbol.name === name);
    for (let next = found; next !== undefined;) {
      const [declaration] = next.declarations ?? [];
      if (declaration === undefined || !compiler.isExportSpecifier(declaration)) break;
      if (compiler.isTypeOnlyExportDeclaration(declaration)) return false;
      next = this.checker.getExportSpecifierLocalTargetSymbol(declaration);
    }
    return (this.#namesOf(module).get(name)!.flags & compiler.SymbolFlags.Value) !== 0;
  }

  /**
   * The compiler drops the alias of `type Code = keyof typeof CODES` and would print the whole
   * union at every use. Setting `aliasSymbol` before the first use keeps the name.
   */
  #nameUnions(): void {
    for (const symbol of this.entries.flatMap(({ names }) => [...names.values()])) {
      if (!(symbol.flags & compiler.SymbolFlags.TypeAlias)) continue;
      const type = this.checker.getDeclaredTypeOfSymbol(symbol);
      if (type.isUnion()) type.aliasSymbol ??= symbol;
    }
  }

  #settle(entry: Entry, own: boolean): void {
    const folder = entry.file.slice(0, entry.file.indexOf("/dist/"));
    for (const [name, symbol] of entry.names) {
      const file = symbol.declarations?.[0]?.getSourceFile().fileName ?? "";
      if (this.#homes.has(symbol) || (own && !file.startsWith(`${folder}/`))) continue;
      this.#homes.set(symbol, { entry, name });
      // Each proto file's messages are exported as a namespace.
      if (!(symbol.flags & compiler.SymbolFlags.ValueModule)) continue;
      for (const [inner, message] of this.#namesOf(symbol)) {
        this.#homes.set(message, { entry, name: `${name}.${inner}` });
      }
    }
  }

  #namesOf(module: ts.Symbol): Map<string, ts.Symbol> {
    const isAlias = (symbol: ts.Symbol) => (symbol.flags & compiler.SymbolFlags.Alias) !== 0;
    return new Map(
      this.checker
        .getExportsOfModule(module)
        .map((symbol) => [
          symbol.name,
          isAlias(symbol) ? this.checker.getAliasedSymbol(symbol) : symbol,
        ]),
    );
  }
}
