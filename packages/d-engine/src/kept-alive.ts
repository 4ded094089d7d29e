import type { ProcessRef } from "@d-engine/server";

type Call = (...args: unknown[]) => unknown;

/**
 * `target` with calls, and streams, that keep the process until they are answered. What a node does by
 * itself does not: its timers and files would let a program end that awaits nothing else.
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
