import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  Worker,
} from "node:worker_threads";
import { invariant } from "../../base/invariant.ts";
import { realTime } from "../../base/timing/real-time.ts";
import type { DiskSpeed } from "./disk-speed.ts";
import {
  type ModuleName,
  type Request,
  type Response,
  TASK_INTERVAL_MS,
  type Task,
  type ThreadData,
  threadSource,
} from "./thread-program.ts";

/**
 * `log` calls have a thread to themselves if there are two. A start does not block
 * for `background` calls.
 */
export type Priority = "log" | "normal" | "background";

/** A call of a function that has a synchronous twin, such as `fs.rename`. */
export interface Call {
  readonly module: ModuleName;
  readonly name: string;
  readonly args: readonly unknown[];
  readonly priority: Priority;
  /** Gets the duration of a write, without the time that it has waited for a thread or the event loop. */
  readonly speed?: DiskSpeed | undefined;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

export interface ThreadListener {
  /** Called when the thread has started, and after each call. */
  onFree(): void;
  /** Called at most once, when the thread could not start or has died. */
  onFailure(error: Error): void;
}

/** The most that one read or write transfers. Memory is committed only as far as it is used. */
export const TRANSFER_BYTES_MAX = 4 * 1024 * 1024;

type Transfer = readonly [
  fd: number,
  bytes: Uint8Array,
  at: number,
  length: number,
  position: number,
];

/** A thread that makes one blocking call at a time. It keeps the process alive only during a call. */
export class CallThread {
  isReady = false;
  /** The call in flight. */
  call: Call | undefined;
  readonly #listener: ThreadListener;
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #responses = new Int32Array(new SharedArrayBuffer(4));
  readonly #range = new Float64Array(new SharedArrayBuffer(32));
  readonly #bytes = new Uint8Array(new SharedArrayBuffer(TRANSFER_BYTES_MAX));
  #sent = 0;
  #isClosed = false;

  /** Throws if the runtime allows no threads. */
  constructor(listener: ThreadListener) {
    const { port1, port2: port } = new MessageChannel();
    const shared = { responses: this.#responses, range: this.#range, bytes: this.#bytes };
    const workerData: ThreadData = { ...shared, port, taskIntervalMs: TASK_INTERVAL_MS };
    try {
      this.#worker = new Worker(threadSource(), { ...options, workerData, transferList: [port] });
    } catch (error) {
      port1.close();
      throw error;
    }
    let cause: Error | undefined;
    this.#worker.on("error", (error: Error) => {
      cause = error;
    });
    this.#worker.on("exit", () => this.#exited(cause ?? new Error("the thread has exited")));
    this.#worker.unref();
    this.#listener = listener;
    this.#port = port1.on("message", (response: Response) => this.#receive(response));
    // The port may close before the exit is reported, and the caller must still get its error.
    port1.on("close", () => this.call && this.#worker.ref());
    port1.unref();
  }

  send(call: Call): void {
    invariant(this.isReady && this.call === undefined, "a call was sent to a busy thread");
    const { module, name, args } = call;
    if (name === "read" || name === "write") {
      const [fd, source, at, length, position] = args as Transfer;
      if (name === "write") this.#bytes.set(source.subarray(at, at + length));
      this.#range[0] = fd;
      this.#range[1] = length;
      this.#range[2] = position;
      this.#post(name);
    } else this.#post({ module, name, args });
    this.call = call;
    this.#sent = (this.#sent + 1) | 0;
    this.#port.ref();
  }

  /** Starts a task, or ends it if `task` is `undefined`. The thread need not be ready. */
  setTask(taskId: number, task: Task | undefined): void {
    this.#post({ taskId, task });
  }

  /** Takes the call's response without the event loop. Blocks for up to `waitMs` until there is one. */
  poll(waitMs = 0): void {
    const untilMs = realTime.nowMs() + waitMs;
    for (let leftMs = waitMs; leftMs > 0; leftMs = untilMs - realTime.nowMs()) {
      const responses = Atomics.load(this.#responses, 0);
      if (responses === this.#sent) break;
      Atomics.wait(this.#responses, 0, responses, leftMs);
    }
    const received = receiveMessageOnPort(this.#port);
    if (received !== undefined) this.#receive(received.message);
  }

  close(): void {
    invariant(this.call === undefined, "a thread was closed during a call");
    this.#isClosed = true;
    this.#port.close();
    void this.#worker.terminate();
  }

  #post(request: Request): void {
    this.#port.postMessage(request);
  }

  #receive(response: Response): void {
    if (this.#isClosed) return;
    if (response === "ready") this.isReady = true;
    else this.#finish(response);
    this.#listener.onFree();
  }

  #finish(response: Exclude<Response, "ready">): void {
    const { call } = this;
    invariant(call !== undefined, "a thread responded without a call");
    this.call = undefined;
    this.#port.unref();
    if (typeof response === "number") {
      const [, target, at] = call.args as Transfer;
      if (call.name === "read") target.set(this.#bytes.subarray(0, response), at);
      call.speed?.wrote(this.#range[3]!, realTime.nowMs());
      call.resolve(response);
    } else if ("result" in response) call.resolve(response.result);
    else call.reject(Object.assign(new Error(response.error.message), response.error));
  }

  #exited(cause: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#port.close();
    // Like a call that the disk has failed, this one may have had an effect.
    const message = `the thread died during ${this.call?.name}: ${cause.message}`;
    this.call?.reject(Object.assign(new Error(message, { cause }), { code: "EIO" }));
    this.#listener.onFailure(cause);
  }
}

const options = {
  eval: true,
  name: "d-engine calls",
  // The program's preloads, from its arguments or from NODE_OPTIONS, must not run in the thread.
  execArgv: [],
  env: {},
  // Files stay open when the thread that opened them ends.
  trackUnmanagedFds: false,
  resourceLimits: { maxYoungGenerationSizeMb: 2, codeRangeSizeMb: 16 },
};
