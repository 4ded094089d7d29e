import type * as Fs from "node:fs";
import type * as Vm from "node:vm";
import type { MessagePort } from "node:worker_threads";

export type ModuleName = "fs" | "crypto" | "zlib";

/**
 * A function that a thread calls every `TASK_INTERVAL_MS`, even while the event loop is blocked. It
 * gets the thread's global object, `node:fs` and `data`.
 */
export interface Task {
  /** The source text of the function. */
  readonly source: string;
  readonly data: unknown;
}

export const TASK_INTERVAL_MS = 500;

/** `"read"` and `"write"` take their arguments from `ThreadData`, which saves serializing them. */
export type Request =
  | "read"
  | "write"
  | { readonly module: ModuleName; readonly name: string; readonly args: readonly unknown[] }
  | { readonly taskId: number; readonly task: Task | undefined };

/** A number is a result. An error is sent as a plain object, because a clone would lack its `code`. */
export type Response =
  | "ready"
  | number
  | { readonly result: unknown }
  | { readonly error: { readonly message: string } };

export interface ThreadData {
  readonly port: MessagePort;
  /** The number of responses to calls, for a caller that waits without its event loop. */
  readonly responses: Int32Array;
  /** The descriptor, length and position of a read or write, and then its duration in milliseconds. */
  readonly range: Float64Array;
  readonly bytes: Uint8Array;
  readonly taskIntervalMs: number;
}

/** Returns source text, because a bundler or a deploy may leave no file to start a thread from. */
export function threadSource(): string {
  return `(${serve})(globalThis, require, require("node:worker_threads").workerData);`;
}

// Stryker disable all: a thread would not find the helpers that switch mutants on
/**
 * The thread's program. It must use nothing but its parameters and globals. It must not define a
 * named function or spread an object, for which a bundler might call a helper.
 */
function serve(own: typeof globalThis, load: (name: string) => unknown, data: ThreadData): void {
  type Functions = Record<string, (...args: unknown[]) => unknown>;
  const { port, responses, range, bytes } = data;
  const fs = load("node:fs") as typeof Fs;
  const tasks = new Map<number, () => void>();
  let timer: NodeJS.Timeout | undefined;
  port.on("message", (request: Request) => {
    if (typeof request === "object" && "taskId" in request) {
      const { taskId, task } = request;
      if (task === undefined) tasks.delete(taskId);
      else {
        const run = (load("node:vm") as typeof Vm).runInThisContext(task.source);
        tasks.set(taskId, run.bind(undefined, own, fs, task.data));
      }
      if (tasks.size === 0) timer = void own.clearInterval(timer);
      else if (timer === undefined) {
        timer = own.setInterval(() => {
          for (const run of tasks.values()) run();
        }, data.taskIntervalMs);
      }
      return;
    }
    try {
      if (typeof request === "string") {
        const transfer = request === "write" ? fs.writeSync : fs.readSync;
        const fromMs = own.performance.now();
        const count = Reflect.apply(transfer, fs, [range[0], bytes, 0, range[1], range[2]]);
        range[3] = own.performance.now() - fromMs;
        port.postMessage(count);
      } else {
        const call = (load(`node:${request.module}`) as Functions)[`${request.name}Sync`]!;
        port.postMessage({ result: Reflect.apply(call, undefined, request.args) });
      }
    } catch (error) {
      const { message, code, errno, syscall, path } = error as NodeJS.ErrnoException;
      port.postMessage({ error: { message, code, errno, syscall, path } });
    }
    Atomics.add(responses, 0, 1);
    Atomics.notify(responses, 0);
  });
  port.postMessage("ready");
}
