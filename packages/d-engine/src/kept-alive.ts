import type { ProcessRef } from "@d-engine/server";

type Call = (...args: unknown[]) => unknown;

/**
 * Wraps `target` so that its pending calls and streams keep the process alive. The node's own
 * timers and files do not, so a program that awaits only such a call would otherwise exit.
 */
export function keptAlive<T extends object>(target: T, keepAlive: ProcessRef): T {
  const kept = new Map<unknown, Call>();
  const proxy: T = new Proxy(target, {
    get(_, name) {
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== "function") return value;
      let call = kept.get(value);
      if (call === undefined) {
        call = (...args) => {
          const result: unknown = Reflect.apply(value, target, args);
          // A stream is its own iterator.
          return result === target ? proxy : during(result, keepAlive);
        };
        kept.set(value, call);
      }
      return call;
    },
  });
  return proxy;
}

function during(result: unknown, keepAlive: ProcessRef): unknown {
  if (result instanceof Promise) return keepAlive.during(result);
  const isStream = typeof result === "object" && result !== null && Symbol.asyncIterator in result;
  return isStream ? keptAlive(result, keepAlive) : result;
}
