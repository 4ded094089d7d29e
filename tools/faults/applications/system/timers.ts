import type { ScheduledEvent } from "../../../../src/simulator/world/event-queue.ts";
import { Handle } from "./handle.ts";
import { runningThread } from "./running.ts";
import type { Thread } from "./thread.ts";

/** The wall-clock time at which every run starts. */
export const EPOCH_MS = 1_800_000_000_000;

type Callback = (...args: unknown[]) => void;

export class Timeout {
  readonly #thread: Thread;
  readonly #handle: Handle;
  readonly #delayMs: number;
  readonly #repeats: boolean;
  readonly #callback: () => void;
  #event: ScheduledEvent | undefined;

  constructor(thread: Thread, delayMs: number, repeats: boolean, callback: () => void) {
    this.#thread = thread;
    this.#handle = new Handle(thread);
    this.#delayMs = delayMs >= 1 && delayMs < 2 ** 31 ? Math.floor(delayMs) : 1;
    this.#repeats = repeats;
    this.#callback = callback;
    this.refresh();
  }

  ref(): this {
    this.#handle.isReferenced = true;
    return this;
  }

  unref(): this {
    this.#handle.isReferenced = false;
    return this;
  }

  refresh(): this {
    this.close();
    this.#handle.isOpen = true;
    this.#event = this.#thread.addTimer(this.#delayMs, () => {
      if (this.#repeats) this.refresh();
      else this.close();
      this.#callback();
    });
    return this;
  }

  close(): void {
    this.#handle.isOpen = false;
    if (this.#event !== undefined) this.#event.cancelled = true;
  }
}

function starter(repeats: boolean) {
  return (callback: Callback, delayMs = 1, ...args: unknown[]) =>
    new Timeout(runningThread(), delayMs, repeats, () => callback(...args));
}

const clear = (timer: Timeout | undefined): void => timer?.close();

/** The functions of `node:timers`, for the running thread. */
export const timers = {
  setTimeout: starter(false),
  setInterval: starter(true),
  setImmediate: (callback: Callback, ...args: unknown[]) =>
    runningThread().addImmediate(() => callback(...args)),
  clearTimeout: clear,
  clearInterval: clear,
};
