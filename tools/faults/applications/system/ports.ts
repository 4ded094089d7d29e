import { EventEmitter } from "node:events";
import { Handle } from "./handle.ts";
import { runningThread, switchTo } from "./running.ts";
import type { Thread } from "./thread.ts";

/** Imitates `MessagePort`. A port belongs to the thread that created it, until it is transferred. */
export class Port extends EventEmitter {
  #thread: Thread;
  #handle: Handle;
  #peer: Port | undefined;
  readonly #inbox: { readonly atMs: number; readonly message: unknown }[] = [];
  #isClosed = false;
  #polledMs = -1;
  readonly #abandon = (): void => this.close();

  private constructor(thread: Thread) {
    super();
    this.#thread = thread;
    this.#handle = new Handle(thread);
    this.moveTo(thread);
    this.on("newListener", (event) => {
      if (event !== "message" || this.#isClosed) return;
      this.#handle.isOpen = true;
      for (const { atMs } of this.#inbox) this.#notify(Math.max(atMs, this.#thread.nowMs));
    });
  }

  static pair(thread: Thread): { port1: Port; port2: Port } {
    const [port1, port2] = [new Port(thread), new Port(thread)];
    port1.#peer = port2;
    port2.#peer = port1;
    return { port1, port2 };
  }

  moveTo(thread: Thread): void {
    this.#thread.cleanups.delete(this.#abandon);
    this.#thread = thread;
    this.#handle = new Handle(thread);
    thread.cleanups.add(this.#abandon);
  }

  postMessage(message: unknown): void {
    const peer = this.#peer!;
    if (this.#isClosed) return;
    const atMs = this.#thread.nowMs;
    const isPrimitive = typeof message !== "object";
    peer.#inbox.push({ atMs, message: isPrimitive ? message : structuredClone(message) });
    peer.#notify(atMs);
  }

  /** Like `receiveMessageOnPort`. A thread that polls in a loop spins until the message is there. */
  poll(): { message: unknown } | undefined {
    const [next] = this.#inbox;
    const { nowMs } = this.#thread;
    const isSpinning = this.#polledMs === nowMs;
    this.#polledMs = nowMs;
    if (next === undefined || (next.atMs > nowMs && !isSpinning)) return undefined;
    this.#thread.spend(Math.max(0, next.atMs - nowMs));
    return this.#inbox.shift();
  }

  /** Lets the port's thread handle its messages now, because another thread blocks until it has. */
  flush(): void {
    const waiting = runningThread();
    switchTo(this.#thread);
    while (this.#handle.isOpen && this.#inbox.length > 0) {
      const { atMs, message } = this.#inbox.shift()!;
      this.#thread.spend(Math.max(0, atMs - this.#thread.nowMs));
      this.emit("message", message);
    }
    switchTo(waiting);
  }

  ref(): void {
    this.#handle.isReferenced = true;
  }

  unref(): void {
    this.#handle.isReferenced = false;
  }

  close(): void {
    if (this.#isClosed) return;
    const atMs = this.#thread.nowMs;
    this.#inbox.length = 0;
    this.#handle.isOpen = false;
    for (const port of [this, this.#peer!]) {
      port.#isClosed = true;
      port.#thread.cleanups.delete(port.#abandon);
      port.#thread.deliver(atMs, () => {
        port.flush();
        port.#handle.isOpen = false;
        port.emit("close");
      });
    }
  }

  #notify(atMs: number): void {
    this.#thread.deliver(atMs + this.#thread.process.wakeUpMs(), () => {
      const [next] = this.#inbox;
      if (!this.#handle.isOpen || next === undefined || next.atMs > this.#thread.nowMs) return;
      this.emit("message", this.#inbox.shift()!.message);
    });
  }
}
