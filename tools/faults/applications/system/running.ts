import { invariant } from "../../../../src/base/invariant.ts";
import type { Thread } from "./thread.ts";

let running: Thread | undefined;
let reads = 0;

/** Makes `thread` the one that runs, until the next callback of any thread. */
export function switchTo(thread: Thread): void {
  running = thread;
}

/** Returns the thread that has run the last callback, and so owns the pending microtasks. */
export function runningThread(): Thread {
  invariant(running !== undefined, "simulated code runs only in a simulated thread");
  reads += 1;
  return running;
}

/** Runs `work`, and returns whether it depended on the running thread. Nested calls do not count. */
export function dependsOnThread(work: () => void): boolean {
  const before = reads;
  try {
    work();
    return reads !== before;
  } finally {
    reads = before;
  }
}

/** Returns an object that always stands for the running thread's own version of it. */
export function perThread<T extends object>(of: (thread: Thread) => T): T {
  const own = (): T => of(runningThread());
  return new Proxy({} as T, {
    get: (_, name) => Reflect.get(own(), name),
    set: (_, name, value) => Reflect.set(own(), name, value),
    has: (_, name) => Reflect.has(own(), name),
    ownKeys: () => Reflect.ownKeys(own()),
    getOwnPropertyDescriptor(_, name) {
      const descriptor = Reflect.getOwnPropertyDescriptor(own(), name);
      return descriptor && { ...descriptor, configurable: true };
    },
  });
}
