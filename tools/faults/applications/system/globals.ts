import { perThread, runningThread } from "./running.ts";
import { EPOCH_MS, timers } from "./timers.ts";

function wallMs(): number {
  const { nowMs, process } = runningThread();
  return Math.floor(EPOCH_MS + nowMs + process.machine.clockLeadMs);
}

/** A thread that waits lets the threads for file calls do their work first. */
function wait(array: Int32Array, index: number, value: number, timeoutMs: number) {
  const thread = runningThread();
  for (const port of thread.process.callPorts) port.flush();
  if (array[index] !== value) return "ok";
  thread.spend(timeoutMs);
  return "timed-out";
}

function withMember<T extends object>(object: T, name: string, value: unknown): T {
  return Object.create(object, { [name]: { value } });
}

/** The globals that simulated code gets instead of the real ones. They act on the running thread. */
export const GLOBALS = {
  ...timers,
  globalThis: perThread(({ runtime }) => runtime.global),
  process: perThread(({ runtime }) => runtime.process),
  crypto: perThread(({ runtime }) => runtime.builtin("crypto")),
  performance: { now: () => runningThread().nowMs },
  Math: withMember(Math, "random", () => runningThread().process.random.next()),
  Atomics: withMember(Atomics, "wait", wait),
  Date: new Proxy(Date, {
    construct: (target, args) => Reflect.construct(target, args.length === 0 ? [wallMs()] : args),
    get: (target, name) => (name === "now" ? wallMs : Reflect.get(target, name)),
  }),
};
