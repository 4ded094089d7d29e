import type { Timer } from "../../base/ports/clock.ts";
import { realTime } from "../../base/timing/real-time.ts";
import { type Call, CallThread, type ThreadListener } from "./call-thread.ts";
import type { Task } from "./thread-program.ts";

export interface ThreadPoolSetup {
  /** For each thread after the first, how long calls must have been waiting before that thread starts. */
  readonly growAfterMs: readonly number[];
  /** Makes a call in the thread pool of Node.js, while no thread of ours can start. */
  fallBack(call: Call): void;
  /** @defaultValue starts a real thread */
  readonly startThread?: (listener: ThreadListener) => CallThread;
  /** @defaultValue sets a real timer */
  readonly setTimer?: (delayMs: number, callback: () => void, keepsProcess?: boolean) => Timer;
}

/** Bun and Deno have thread pools of their own, and in Deno a descriptor is valid in one thread only. */
export const isNode = process.versions.bun === undefined && process.versions.deno === undefined;

/** A thread ends when it has been unused for a whole interval. A failed start is retried as often. */
export const SWEEP_INTERVAL_MS = 10_000;
export const GRACE_MS = 1_000;
/** How often waiting calls are checked once the pool cannot grow. */
const recheckMs = 1_000;

/**
 * Threads that the application cannot occupy (rule: own-threads). Each costs about 10 MB, so they start
 * only when calls wait, and end when they are idle. The queue needs no limit of its own, because each
 * user limits its calls in flight.
 */
export class ThreadPool {
  readonly #setup: Required<ThreadPoolSetup>;
  readonly #threads: CallThread[] = [];
  /** The threads that have started or made a call since the last sweep. */
  readonly #used = new Set<CallThread>();
  readonly #queue: Call[] = [];
  readonly #holders = new Set<{ onFailure(error: Error): void; hasFailed?: boolean }>();
  /** The first thread runs these. */
  readonly #tasks = new Map<number, Task>();
  #lastTaskId = 0;
  /** Why a thread has failed since the last sweep. */
  #failure: Error | undefined;
  #growTimer: Timer | undefined;
  #sweepTimer: Timer | undefined;

  constructor(setup: ThreadPoolSetup) {
    this.#setup = { startThread: (listener) => new CallThread(listener), setTimer, ...setup };
  }

  get threads(): number {
    return this.#threads.length;
  }

  get waitingCalls(): number {
    return this.#queue.length;
  }

  /** Whether no call is waiting or running on a thread. */
  get isIdle(): boolean {
    for (const { call } of this.#threads) if (call !== undefined) return false;
    return this.#queue.length === 0;
  }

  /** Whether a call would have to wait for the first thread to start. */
  get isCold(): boolean {
    return isNode && this.#threads[0]?.isReady !== true && this.#failure === undefined;
  }

  /** Starts the first thread, unless there is one or it has just failed. */
  warm(): void {
    if (this.#threads.length === 0) this.#grow();
  }

  run(call: Call): void {
    if (!isNode) return this.#send(call, undefined);
    this.warm();
    // In a busy process, a thread is free long before the event loop reports it.
    this.#poll();
    this.#queue.push(call);
    this.#dispatch();
  }

  /** Blocks until `call` has finished, but at most for `waitMs`. */
  wait(call: Call, waitMs: number): void {
    const untilMs = realTime.nowMs() + waitMs;
    for (let leftMs = waitMs; leftMs > 0; leftMs = untilMs - realTime.nowMs()) {
      const isQueued = this.#queue.includes(call);
      const thread = this.#threads.find((one) => (isQueued ? one.call : one.call === call));
      if (thread === undefined) return;
      thread.poll(leftMs);
    }
  }

  /** Keeps a thread running until the returned function is called. `onFailure` is called once at most. */
  hold(onFailure: (error: Error) => void): () => void {
    const holder = { onFailure };
    this.#holders.add(holder);
    this.warm();
    this.#reportFailure();
    return () => {
      if (this.#holders.delete(holder)) this.endIfUnused();
    };
  }

  /** Ends the threads soon, unless they are held or used again, as by the next test of a suite. */
  endIfUnused(): void {
    if (this.#holders.size === 0) this.#restartSweep(GRACE_MS);
  }

  /** Runs a task until the returned function is called. The caller must `hold` a thread. */
  repeat(task: Task): () => void {
    const taskId = ++this.#lastTaskId;
    this.#tasks.set(taskId, task);
    this.#threads[0]?.setTask(taskId, task);
    return () => {
      if (this.#tasks.delete(taskId)) this.#threads[0]?.setTask(taskId, undefined);
    };
  }

  #poll(): void {
    for (const thread of this.#threads) if (thread.call !== undefined) thread.poll();
  }

  #dispatch(): void {
    const queue = this.#queue;
    const threads = this.#threads;
    for (let at = 0; at < queue.length && (threads.length === 0 || threads.some(isFree));) {
      const call = queue[at]!;
      if (this.#mustYieldToLog(call)) at += 1;
      else {
        queue.splice(at, 1);
        // Prefer the first threads, so that the others become idle.
        this.#send(call, threads.find(isFree));
      }
    }
    if (queue.length > 0) return this.#awaitThread();
    this.#growTimer?.cancel();
    this.#growTimer = undefined;
  }

  #send(call: Call, thread: CallThread | undefined): void {
    try {
      if (thread === undefined) return this.#setup.fallBack(call);
      this.#used.add(thread);
      thread.send(call);
    } catch (error) {
      call.reject(error);
    }
  }

  /** Of several threads, one is always left to the log. */
  #mustYieldToLog(call: Call): boolean {
    if (call.module !== "fs" || call.priority === "log") return false;
    const ready = this.#threads.filter(({ isReady }) => isReady);
    const taken = ready.filter(({ call }) => call !== undefined && call.priority !== "log").length;
    return taken > 0 && taken === ready.length - 1;
  }

  /** Starts another thread if the queue does not empty. The timer also keeps the process alive. */
  #awaitThread(): void {
    if (this.#growTimer !== undefined) return;
    const { growAfterMs, setTimer } = this.#setup;
    const delayMs = this.#failure ? undefined : growAfterMs[this.#threads.length - 1];
    const check = (): void => {
      this.#poll();
      if (this.#growTimer !== timer) return;
      this.#growTimer = undefined;
      if (delayMs !== undefined && this.#threads.every(({ isReady }) => isReady)) this.#grow();
      this.#dispatch();
    };
    const timer = setTimer(delayMs ?? recheckMs, check, true);
    this.#growTimer = timer;
  }

  #grow(): void {
    if (this.#failure !== undefined) return;
    try {
      const thread: CallThread = this.#setup.startThread({
        onFree: () => this.#dispatch(),
        onFailure: (error) => this.#lose(thread, error),
      });
      this.#used.add(thread);
      if (this.#threads.push(thread) === 1) this.#sendTasks();
    } catch (error) {
      this.#failure = error as Error;
    }
    this.#scheduleSweep();
  }

  #sendTasks(): void {
    for (const [taskId, task] of this.#tasks) this.#threads[0]?.setTask(taskId, task);
  }

  #lose(thread: CallThread, error: Error): void {
    const at = this.#threads.indexOf(thread);
    this.#threads.splice(at, 1);
    if (at === 0) this.#sendTasks();
    this.#failure = error;
    this.#reportFailure();
    this.#scheduleSweep();
    this.#dispatch();
  }

  #reportFailure(): void {
    if (this.#failure === undefined || this.#threads.length > 0) return;
    for (const holder of this.#holders) {
      if (!holder.hasFailed) holder.onFailure(this.#failure);
      holder.hasFailed = true;
    }
  }

  get #threadsMin(): number {
    return Math.min(1, this.#holders.size);
  }

  #shrink(): void {
    while (this.#threads.length > this.#threadsMin && this.#queue.length === 0) {
      const thread = this.#threads.at(-1)!;
      if (thread.call !== undefined || this.#used.has(thread)) break;
      this.#threads.pop();
      thread.close();
    }
    this.#restartSweep(SWEEP_INTERVAL_MS);
  }

  #restartSweep(delayMs: number): void {
    this.#used.clear();
    this.#sweepTimer?.cancel();
    this.#sweepTimer = undefined;
    this.#scheduleSweep(delayMs);
  }

  #scheduleSweep(delayMs = SWEEP_INTERVAL_MS): void {
    if (this.#threads.length === this.#threadsMin && this.#failure === undefined) return;
    this.#sweepTimer ??= this.#setup.setTimer(delayMs, () => {
      this.#failure = undefined;
      if (this.#holders.size > 0) this.warm();
      this.#shrink();
    });
  }
}

function isFree({ isReady, call }: CallThread): boolean {
  return isReady && call === undefined;
}

function setTimer(delayMs: number, callback: () => void, keepsProcess = false): Timer {
  const timer = realTime.setTimeout(callback, delayMs);
  if (!keepsProcess) timer.unref();
  return { cancel: () => realTime.clearTimeout(timer) };
}

/** Makes a call through the callback API of its module. */
export function callAsync(module: object, { name, args, resolve, reject }: Call): void {
  // Bun reports success with `undefined` instead of `null`.
  const done = (error: unknown, result: unknown): void => (error ? reject(error) : resolve(result));
  Reflect.apply(Reflect.get(module, name), module, [...args, done]);
}
