import { describe, expect, it } from "vitest";
import { withLazyImports } from "./lazy-imports.mjs";

/** Runs a module, and returns its result `f` and the specifiers that it has loaded. */
function run(code: string, hasSideEffects = false) {
  const loaded: string[] = [];
  const load = (specifier: string) => {
    loaded.push(specifier);
    return { Part: class {}, one: 1, __toESM: (exports: object) => ({ default: exports }) };
  };
  const lazy = withLazyImports(code, hasSideEffects, (specifier) => `load("${specifier}")`);
  return { f: new Function("load", `${lazy}\nreturn f;`)(load), loaded };
}

describe("withLazyImports", () => {
  it("loads an import once, when it is first used", () => {
    const { f, loaded } = run(
      'const a = require("a"); const f = () => ["…", new a.Part(), a.one];',
    );
    expect(loaded).toEqual([]);
    expect([f(), loaded]).toEqual([["…", {}, 1], ["a"]]);
  });

  it("defers the conversion of a default import", () => {
    const { f, loaded } = run(
      'const r = require("r"); let a = require("a"); a = r.__toESM(a, 1); const f = () => a.default.one;',
    );
    expect(loaded).toEqual([]);
    expect(f()).toBe(1);
  });

  it("keeps an import eager if a local variable has its name", () => {
    const { f, loaded } = run('const a = require("a"); const f = (a) => a.one;');
    expect([f({ one: 2 }), loaded]).toEqual([2, ["a"]]);
  });

  it("keeps an import without a name only if it may have side effects", () => {
    const loaded = [true, false].map((kept) => run('require("a"); const f = 0;', kept).loaded);
    expect(loaded).toEqual([["a"], []]);
  });
});
