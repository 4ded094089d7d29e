import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { compileFunction } from "node:vm";
import { GLOBALS } from "./globals.ts";
import { dependsOnThread, perThread, runningThread } from "./running.ts";

/*
 * Loads the published `lib/` of any release into simulated threads. Its files are CommonJS, and define
 * numbered modules in a registry (tools/build/one-package/registry.cjs), which this file replaces.
 */

type Factory = (exports: object, module: { exports: object }) => void;

/** Modules of Node.js that reach nothing outside the process, so the real ones can be used. */
const pureModules = /^(assert|buffer|events|path|stream|url|util|v8|zlib)\b/;
/** A variable or an empty collection at the top level of a module. */
const moduleState = /^let (?!_\$)|^const \w+ = new (?:Weak)?(?:Map|Set)\(\)/m;

const requireReal = createRequire(import.meta.url);
const compiled = new Map<string, ReturnType<typeof compileFunction>>();
const registries = new Map<string, Registry>();

/**
 * Whether threads share the modules that have no state, which lets V8 optimize them. Turn it off before
 * the first run to see whether that makes a difference.
 */
export const sharing = { isEnabled: true };

class Registry {
  readonly #directory: string;
  readonly #chunks = new Set<string>();
  readonly #factories = new Map<number, Factory>();
  readonly #exports = new Map<number, object>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  readonly define = (id: number, factory: Factory): void => void this.#factories.set(id, factory);

  readonly read = (name: string): boolean => {
    if (!this.#chunks.has(name)) runFile(join(this.#directory, name));
    this.#chunks.add(name);
    return true;
  };

  readonly load = (id: number): object => {
    const exports = this.#exports.get(id) ?? this.#loadFirst(this.#factories.get(id)!);
    this.#exports.set(id, exports);
    return exports;
  };

  /** A module is each thread's own if it has state, or took anything from its thread as it loaded. */
  #loadFirst(factory: Factory): object {
    let first = {};
    const isOwn = dependsOnThread(() => {
      first = instantiate(factory);
      if (!sharing.isEnabled || moduleState.test(String(factory))) runningThread();
    });
    if (!isOwn) return first;
    dependsOnThread(() => runningThread().runtime.modules.set(factory, first));
    return perThread(({ runtime: { modules } }) => {
      if (!modules.has(factory)) modules.set(factory, instantiate(factory));
      return modules.get(factory)!;
    });
  }
}

function instantiate(factory: Factory): object {
  const module = { exports: {} };
  factory(module.exports, module);
  return module.exports;
}

/** Runs a file in the running thread, and returns its exports. */
export function runFile(file: string): object {
  const module = { exports: {} };
  run(file, () => readFileSync(file, "utf8"), file, module);
  return module.exports;
}

/** Runs source text in the running thread, and returns the value of its `return` statement. */
export function runText(source: string): unknown {
  return run(source, () => source, "/[eval]", { exports: {} });
}

function run(key: string, read: () => string, filename: string, module: { exports: object }) {
  const names = [...Object.keys(GLOBALS), "exports", "module", "require", "__filename"];
  const call = compiled.get(key) ?? compileFunction(read(), names, { filename });
  compiled.set(key, call);
  return call(...Object.values(GLOBALS), module.exports, module, requireFrom(filename), filename);
}

export function requireFrom(file: string) {
  const require = (name: string): object => {
    if (name.endsWith("/registry.cjs")) return registryIn(resolve(dirname(file), name, ".."));
    const builtin = name.replace(/^node:/, "");
    if (pureModules.test(builtin)) return requireReal(name);
    return perThread(({ runtime }) => runtime.builtin(builtin));
  };
  return Object.assign(require, { resolve: (name: string) => createRequire(file).resolve(name) });
}

function registryIn(directory: string): Registry {
  if (!registries.has(directory)) registries.set(directory, new Registry(directory));
  return registries.get(directory)!;
}
