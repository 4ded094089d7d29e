import { EventEmitter } from "node:events";
import {
  asyncHooksModule,
  childProcessModule,
  cryptoModule,
  diagnosticsModule,
  osModule,
} from "./builtins.ts";
import { fsModule } from "./fs-module.ts";
import { GLOBALS } from "./globals.ts";
import { requireFrom, runText } from "./loader.ts";
import { netModule } from "./server.ts";
import { partial, systemError } from "./system-error.ts";
import type { Thread } from "./thread.ts";
import { timers } from "./timers.ts";
import { type WorkerContext, workerModule } from "./workers.ts";

/** Hides what a real engine in this process shares under symbols, such as its open directories. */
const namedGlobals = new Proxy(globalThis, {
  get: (real, key) => (typeof key === "string" ? Reflect.get(real, key) : undefined),
  has: (real, key) => typeof key === "string" && key in real,
});

/** The state of Node.js in one simulated thread. Its built-in modules lead to the simulated machine. */
export class Runtime {
  readonly global: object = Object.create(namedGlobals, Object.getOwnPropertyDescriptors(GLOBALS));
  readonly process: EventEmitter;
  /** The exports of the modules that this thread does not share with others. */
  readonly modules = new Map<unknown, object>();
  readonly #thread: Thread;
  readonly #worker: WorkerContext | undefined;
  readonly #builtins = new Map<string, object>();

  constructor(thread: Thread, worker: WorkerContext | undefined) {
    this.#thread = thread;
    this.#worker = worker;
    this.process = processOf(thread, worker);
  }

  builtin(name: string): object {
    const module = this.#builtins.get(name) ?? this.#create(name);
    this.#builtins.set(name, module);
    return module;
  }

  #create(name: string): object {
    const thread = this.#thread;
    switch (name) {
      case "fs":
        return fsModule(thread, this.#worker?.closesFilesAtEnd === true);
      case "net":
        return netModule(thread);
      case "worker_threads":
        return workerModule(thread, this.#worker);
      case "child_process":
        return childProcessModule(thread);
      case "async_hooks":
        return asyncHooksModule(thread);
      case "crypto":
        return cryptoModule(thread);
      case "diagnostics_channel":
        return diagnosticsModule();
      case "os":
        return osModule(thread);
      case "timers":
        return timers;
      case "process":
        return this.process;
      case "vm":
        return { runInThisContext: (source: string) => runText(`return ${source}`) };
      case "module":
        return {
          createRequire: (file: string) => requireFrom(String(file).replace("file://", "")),
        };
      default:
        return partial(`node:${name}`, {});
    }
  }
}

function processOf(thread: Thread, worker: WorkerContext | undefined): EventEmitter {
  const { machine, pid } = thread.process;
  const emitter = new EventEmitter();
  return Object.assign(emitter, {
    pid,
    platform: machine.traits.platform,
    versions: { node: process.versions.node },
    version: process.version,
    env: {},
    argv: ["node", "main.js"],
    argv0: "node",
    title: "node",
    execArgv: [],
    cwd: () => "/",
    geteuid: () => 1_000,
    nextTick: process.nextTick,
    hrtime: { bigint: () => BigInt(Math.floor(thread.nowMs * 1e6)) },
    uptime: () => thread.nowMs / 1_000,
    cpuUsage: () => ({ user: 0, system: 0 }),
    emitWarning: (warning: string | Error) =>
      emitter.emit("warning", typeof warning === "string" ? new Error(warning) : warning),
    exit: (code = 0) => (worker === undefined ? thread.process.exit() : worker.exit(code)),
    kill(other: number, _signal: 0) {
      if (!machine.processes.has(other)) throw systemError("ESRCH", "kill");
    },
  });
}
