import asyncHooks from "node:async_hooks";
import crypto from "node:crypto";
import { EventEmitter } from "node:events";
import { partial, systemError } from "./system-error.ts";
import type { Thread } from "./thread.ts";

export function osModule({ process: { machine } }: Thread) {
  return partial("node:os", {
    hostname: () => (machine.number === 1 ? "machine" : `machine${machine.number}`),
    tmpdir: () => "/tmp",
    totalmem: () => 2 ** 33,
    uptime: () => 1_000,
    networkInterfaces: () => ({}),
  });
}

/** Returns `node:crypto` with the seeded random numbers of a process. */
export function cryptoModule({ process: { random } }: Thread) {
  const randomBytes = (count: number): Buffer => Buffer.from(random.bytes(count));
  const { createHash, createHmac, timingSafeEqual } = crypto;
  return partial("node:crypto", {
    createHash,
    createHmac,
    timingSafeEqual,
    randomBytes,
    randomInt: (bound: number) => random.below(bound),
    randomUUID: () =>
      randomBytes(16)
        .toString("hex")
        .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"),
  });
}

/** Returns `node:diagnostics_channel`. The channels of one thread reach no other. */
export function diagnosticsModule() {
  const events = new EventEmitter();
  return partial("node:diagnostics_channel", {
    subscribe: (name: string, listener: () => void) => void events.on(name, listener),
    channel: (name: string) => ({
      get hasSubscribers() {
        return events.listenerCount(name) > 0;
      },
      publish: (message: unknown) => void events.emit(name, message),
    }),
  });
}

/** Returns `node:async_hooks`. A storage that stayed enabled would slow down all later runs. */
export function asyncHooksModule(thread: Thread) {
  class AsyncLocalStorage extends asyncHooks.AsyncLocalStorage<unknown> {
    constructor() {
      super();
      thread.cleanups.add(() => this.disable());
    }
  }
  return { ...asyncHooks, AsyncLocalStorage };
}

/** Returns `node:child_process`, which can only run `flock` on an inherited descriptor. */
export function childProcessModule(thread: Thread) {
  const { process } = thread;
  const spawn = (_program: "flock", _args: unknown, { stdio }: { readonly stdio: unknown[] }) => {
    // The child has already ended when its parent could try to kill it.
    const child = Object.assign(new EventEmitter(), { kill: () => false });
    const file = process.descriptors.get(Number(stdio[3]))!;
    const { hasFlock } = process.machine.traits;
    if (hasFlock) file.inode.lockedBy ??= file;
    const code = file.inode.lockedBy === file ? 0 : 1;
    thread.holds += 1;
    thread.deliver(thread.nowMs + 2, () => {
      thread.holds -= 1;
      if (hasFlock) child.emit("close", code);
      else child.emit("error", systemError("ENOENT", "spawn"));
    });
    return child;
  };
  return partial("node:child_process", { spawn });
}
