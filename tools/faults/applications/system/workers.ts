import { EventEmitter } from "node:events";
import { Handle } from "./handle.ts";
import { runFile, runText } from "./loader.ts";
import { Port } from "./ports.ts";
import { partial } from "./system-error.ts";
import type { Thread } from "./thread.ts";

interface WorkerOptions {
  readonly eval?: boolean;
  /** Ports may appear only at the top level. */
  readonly workerData: object;
  readonly trackUnmanagedFds?: boolean;
}

/** What a worker knows about its start. */
export interface WorkerContext {
  readonly parentPort: Port;
  readonly workerData: object;
  readonly closesFilesAtEnd: boolean;
  exit(code: number): void;
}

const startMs = 30;

/** Imitates `Worker`. Its thread keeps running while the parent is blocked. */
class Worker extends EventEmitter {
  readonly #parent: Thread;
  readonly #thread: Thread;
  readonly #handle: Handle;
  readonly #port: Port;
  readonly #kill = (): void => this.#exit(1);

  constructor(parent: Thread, program: string, options: WorkerOptions) {
    super();
    const { process } = parent;
    const { port1, port2: parentPort } = Port.pair(parent);
    const entries = Object.entries(options.workerData).map(([name, value]) => [
      name,
      value instanceof Port ? value : structuredClone(value),
    ]);
    const thread = process.addThread(() => this.#exit(0), {
      parentPort,
      workerData: Object.fromEntries(entries),
      closesFilesAtEnd: options.trackUnmanagedFds !== false,
      exit: (code) => this.#exit(code),
    });
    parentPort.moveTo(thread);
    for (const [, value] of entries) {
      if (!(value instanceof Port)) continue;
      value.moveTo(thread);
      // Only the threads for file calls are started from text, and others wait for them.
      if (options.eval) process.callPorts.add(value);
    }
    this.#parent = parent;
    this.#thread = thread;
    this.#port = port1.on("message", (message) => this.emit("message", message));
    this.#port.unref();
    this.#handle = new Handle(parent);
    this.#handle.isOpen = true;
    parent.cleanups.add(this.#kill);
    thread.spend(parent.nowMs + startMs - thread.nowMs);
    thread.addImmediate(() => (options.eval ? runText(program) : runFile(program)));
  }

  postMessage(message: unknown): void {
    this.#port.postMessage(message);
  }

  ref(): void {
    this.#handle.isReferenced = true;
  }

  unref(): void {
    this.#handle.isReferenced = false;
  }

  terminate(): Promise<unknown> {
    this.ref();
    this.#kill();
    return new Promise((resolve) => this.once("exit", resolve));
  }

  #exit(code: number): void {
    if (!this.#thread.isAlive) return;
    this.#parent.cleanups.delete(this.#kill);
    this.#thread.end();
    this.#parent.deliver(this.#thread.nowMs + this.#parent.process.wakeUpMs(), () => {
      this.#handle.isOpen = false;
      this.emit("exit", code);
    });
  }
}

/** Returns `node:worker_threads` for one thread. */
export function workerModule(thread: Thread, context: WorkerContext | undefined) {
  return partial("node:worker_threads", {
    isMainThread: context === undefined,
    parentPort: context?.parentPort ?? null,
    workerData: context?.workerData,
    resourceLimits: {},
    SHARE_ENV: Symbol.for("nodejs.worker_threads.SHARE_ENV"),
    Worker: Worker.bind(undefined, thread),
    MessageChannel: function MessageChannel() {
      return Port.pair(thread);
    },
    receiveMessageOnPort: (port: Port) => port.poll(),
  });
}
