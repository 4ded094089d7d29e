/** Returns the one value of this name in the process, however often a framework loads our modules. */
export function processWide<T>(name: string, create: () => T): T {
  const shared = globalThis as Record<symbol, T | undefined>;
  const key = Symbol.for(`d-engine.framework.${name}`);
  shared[key] ??= create();
  return shared[key];
}
