import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import { EngineError } from "@d-engine/core";
import { type Logger, receivedError } from "@d-engine/server";
import { sameHeapLimits } from "@d-engine/server/internal";
import { writeLine } from "./line-sender.js";
import type { StartedWorker, WorkerMessage, WorkerStart } from "./worker-messages.js";

/** The worker of an engine, from its start to its end. */
export class EngineThread {
  readonly #worker: Worker;
  /** With what it has started; `undefined` when it ended instead. Never rejects. */
  readonly started: Promise<StartedWorker | undefined>;
  /** With the error that ended it; `undefined` when it was closed. Never rejects. */
  readonly ended: Promise<Error | undefined>;

  /** @throws EngineError `INVALID_REQUEST` for settings that cannot be copied */
  constructor(start: Omit<WorkerStart, "unreadLines">, logger: Logger | undefined) {
    const unread = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const workerData: WorkerStart = {
      ...start,
      unreadLines: logger === undefined ? undefined : unread,
    };
    this.#worker = startWorker(workerData);
    let end: { readonly error: Error | undefined } | undefined;
    this.#worker.on("error", (error: Error) => {
      end = { error };
    });
    this.ended = new Promise((resolve) => {
      this.#worker.once("exit", (code) => {
        resolve(end === undefined ? diedWithout(code) : end.error);
      });
    });
    this.started = new Promise((resolve) => {
      this.#worker.on("message", (message: WorkerMessage) => {
        if (message.kind === "line") {
          if (logger !== undefined) writeLine(logger, unread, message.line);
        } else if (message.kind === "ended") {
          end = { error: message.error && receivedError(message.error) };
        } else {
          // What keeps the process from now on is a call under way.
          this.#worker.unref();
          resolve(message.started);
        }
      });
      void this.ended.then(() => resolve(undefined));
    });
  }

  /** Ends the thread wherever it is. */
  terminate(): void {
    void this.#worker.terminate();
  }
}

/** Compiled, also where the sources are run. */
function workerFile(): string {
  try {
    return createRequire(import.meta.url).resolve("#engine-worker");
  } catch (cause) {
    const message =
      "an engine in a thread needs a file of the package d-engine that is missing: " +
      "leave the package out of the bundle";
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

function startWorker(workerData: WorkerStart): Worker {
  const file = workerFile();
  try {
    // Without what the program itself is started with: its loaders and preloaded modules are not
    // for a second thread. The flags of V8 hold for all threads anyway.
    return new Worker(file, {
      workerData,
      transferList: [workerData.port],
      execArgv: [],
      resourceLimits: sameHeapLimits(),
      name: "d-engine",
    });
  } catch (cause) {
    if (!(cause instanceof DOMException) || cause.name !== "DataCloneError") throw cause;
    const message = `the settings of an engine in a thread must be plain values: ${cause.message}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

function diedWithout(code: number): Error {
  return new Error(`the thread ended unexpectedly with exit code ${code}`);
}
