import { channel } from "node:diagnostics_channel";
import { createRequire } from "node:module";
import { SHARE_ENV, Worker } from "node:worker_threads";
import { EngineError } from "../../base/errors.ts";
import { checkedCredentials } from "../../member/backup/targets/s3/backup-credentials.ts";
import { receivedError } from "../../member/server/control/sendable.ts";
import { sameHeapLimits } from "../../member/server/memory-limits.ts";
import type { guardedHooks } from "../../member/server/observability/guarded-hooks.ts";
import { VERSION } from "../../member/server/version.ts";
import { credentialsReply } from "./credential-bridge.ts";
import { writeLine } from "./line-sender.ts";
import type { StartedWorker, WorkerMessage, WorkerStart } from "./worker-messages.ts";

/** Whether an error of a start means that no thread could run the engine. */
export function isThreadFailure(error: unknown): error is Error {
  return error instanceof Error && threadFailure in error;
}

const threadFailure = Symbol("threadFailure");

function markAsThreadFailure(error: Error): Error {
  return Object.defineProperty(error, threadFailure, { value: true });
}

/** Manages the lifecycle of an engine's worker thread. */
export class EngineThread {
  readonly #worker: Worker;
  /** Resolves to the startup result, or `undefined` if the thread exited first. Never rejects. */
  readonly started: Promise<StartedWorker | undefined>;
  /** Resolves on exit, to the fatal error or `undefined` after a clean close. Never rejects. */
  readonly ended: Promise<Error | undefined>;

  /** @throws EngineError `INVALID_REQUEST` if the settings cannot be cloned */
  constructor(
    start: Omit<WorkerStart, "unreadLines" | "asksForCredentials" | "handsOver" | "version">,
    { logger, onProgress }: ReturnType<typeof guardedHooks>,
  ) {
    const { backupCredentials: given, onHandOver, ...config } = start.config;
    const provider = typeof given === "function" ? given : undefined;
    // Cloning would drop getters and hidden fields, and fail on methods.
    const fixed =
      given === undefined || provider ? undefined : checkedCredentials(given, "backupCredentials");
    const unread = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const workerData: WorkerStart = {
      ...start,
      version: VERSION,
      config: { ...config, backupCredentials: fixed },
      asksForCredentials: provider !== undefined,
      handsOver: onHandOver !== undefined,
      unreadLines: logger === undefined ? undefined : unread,
    };
    try {
      this.#worker = startWorker(workerData);
    } catch (error) {
      throw markAsThreadFailure(error as Error);
    }
    let hasStarted = false;
    let end: { readonly error: Error | undefined } | undefined;
    this.#worker.on("error", (error: Error) => {
      // Errors of the engine's start arrive as messages.
      end = { error: hasStarted ? error : markAsThreadFailure(error) };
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
        } else if (message.kind === "progress") {
          onProgress?.(message.progress);
        } else if (message.kind === "event") {
          const { name, fields, error } = message;
          channel(name).publish({ ...fields, ...(error && { error: receivedError(error) }) });
        } else if (message.kind === "warning") {
          process.emitWarning(message.message, message.type, message.code);
        } else if (message.kind === "credentials") {
          void credentialsReply(provider!).then((reply) => this.#worker.postMessage(reply));
        } else if (message.kind === "handOver") {
          onHandOver?.();
        } else if (message.kind === "ended") {
          end = { error: message.error && receivedError(message.error) };
        } else {
          // From now on, only in-flight calls keep the process alive.
          this.#worker.unref();
          hasStarted = true;
          resolve(message.started);
        }
      });
      void this.ended.then(() => resolve(undefined));
    });
  }

  /** Terminates the thread immediately. */
  terminate(): void {
    void this.#worker.terminate();
  }
}

function workerFile(): string {
  try {
    return createRequire(import.meta.url).resolve("./engine-worker.ts");
  } catch (cause) {
    const message =
      "a threaded engine requires the worker file of the d-engine package, which is missing: " +
      "mark d-engine as external in your bundler, or restart if a deploy has removed the package";
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

function startWorker(workerData: WorkerStart): Worker {
  const file = workerFile();
  try {
    // Clear `execArgv` so that the program's loaders and preloads do not run in this thread. V8
    // flags apply to all threads anyway.
    return new Worker(file, {
      workerData,
      transferList: [workerData.port],
      execArgv: [],
      // With a copy, backups would not see the `AWS_` variables that the program renews.
      env: SHARE_ENV,
      resourceLimits: sameHeapLimits(),
      name: "d-engine",
    });
  } catch (cause) {
    if (!(cause instanceof DOMException) || cause.name !== "DataCloneError") throw cause;
    const message = `the settings of a threaded engine must be plain values: ${cause.message}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

function diedWithout(code: number): Error {
  return new Error(`the engine's thread exited unexpectedly with code ${code}`);
}
