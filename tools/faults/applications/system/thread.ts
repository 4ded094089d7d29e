import { EventQueue, type ScheduledEvent } from "../../../../src/simulator/world/event-queue.ts";
import type { SimulatedProcess } from "./process.ts";
import { switchTo } from "./running.ts";
import { Runtime } from "./runtime.ts";
import type { WorkerContext } from "./workers.ts";

/**
 * A thread's event loop. Like that of Node.js, each iteration runs the due timers, then I/O, then
 * immediates. So after a block, a timeout fires before the response that has been waiting is read.
 */
export class Thread {
  readonly process: SimulatedProcess;
  readonly runtime: Runtime;
  /** The number of handles and immediates that keep the thread alive. */
  holds = 0;
  isAlive = true;
  /** Called when the thread ends, to close what it has opened. */
  readonly cleanups = new Set<() => void>();
  readonly #timers = new EventQueue();
  readonly #io = new EventQueue();
  #immediates: (() => void)[] = [];
  #dueImmediates: (() => void)[] = [];
  #phase: "timers" | "io" | "immediates" = "timers";
  #phaseMs = 0;
  #busyUntilMs = 0;
  #wakeUp: ScheduledEvent | undefined;
  readonly #onIdle: () => void;

  /** `onIdle` is called when nothing keeps the thread alive. */
  constructor(process: SimulatedProcess, onIdle: () => void, worker?: WorkerContext) {
    this.process = process;
    this.runtime = new Runtime(this, worker);
    this.#onIdle = onIdle;
  }

  /** The thread's time, which runs ahead of the world's during a blocking call. */
  get nowMs(): number {
    return Math.max(this.process.machine.world.nowMs, this.#busyUntilMs);
  }

  /** Blocks the thread. */
  spend(durationMs: number): void {
    this.#busyUntilMs = this.nowMs + durationMs;
  }

  addTimer(delayMs: number, run: () => void): ScheduledEvent {
    return this.#add(this.#timers, this.nowMs + delayMs, run);
  }

  /** Delivers a system event, at `atMs` or as soon as the thread is free. */
  deliver(atMs: number, run: () => void): void {
    this.#add(this.#io, atMs, run);
  }

  addImmediate(run: () => void): void {
    this.holds += 1;
    this.#immediates.push(run);
    this.wakeAt(this.nowMs);
  }

  wakeAt(atMs: number): void {
    if (!this.isAlive || (this.#wakeUp !== undefined && this.#wakeUp.atMs <= atMs)) return;
    if (this.#wakeUp !== undefined) this.#wakeUp.cancelled = true;
    this.#wakeUp = this.process.machine.world.scheduleAt(atMs, this.#step);
  }

  end(): void {
    this.isAlive = false;
    for (const cleanup of [...this.cleanups]) cleanup();
    this.cleanups.clear();
  }

  #add(queue: EventQueue, atMs: number, run: () => void): ScheduledEvent {
    this.wakeAt(Math.max(atMs, this.#busyUntilMs));
    return queue.push(atMs, run);
  }

  /** Runs one callback. The world drains its microtasks before the next step. */
  readonly #step = (): void => {
    this.#wakeUp = undefined;
    if (!this.isAlive) return;
    const { machine, suspendedUntilMs } = this.process;
    const { world } = machine;
    const freeMs = Math.max(this.#busyUntilMs, suspendedUntilMs);
    if (freeMs > world.nowMs) return this.wakeAt(freeMs);
    switchTo(this);
    const run = this.#next(world.nowMs);
    if (run === undefined) return this.#rest();
    world.trace.digest(Math.floor(world.nowMs * 1_000) + this.process.pid);
    this.spend(machine.traits.callbackMs);
    this.wakeAt(this.nowMs);
    run();
  };

  #next(nowMs: number): (() => void) | undefined {
    // The rest of this iteration may be empty, and so may the start of the next one.
    for (let phases = 0; phases < 4; phases++) {
      if (this.#phase === "immediates") {
        const run = this.#dueImmediates.shift();
        if (run !== undefined) {
          this.holds -= 1;
          return run;
        }
        if (this.holds === 0) return undefined;
        this.#phase = "timers";
      } else {
        const queue = this.#phase === "timers" ? this.#timers : this.#io;
        if ((queue.nextMs ?? Number.POSITIVE_INFINITY) <= this.#phaseMs) return queue.pop()!.run;
        this.#phase = this.#phase === "timers" ? "io" : "immediates";
        if (this.#phase === "immediates")
          [this.#dueImmediates, this.#immediates] = [this.#immediates, []];
      }
      this.#phaseMs = nowMs;
    }
    return undefined;
  }

  #rest(): void {
    if (this.holds === 0) return this.#onIdle();
    const nextMs = Math.min(this.#timers.nextMs ?? Infinity, this.#io.nextMs ?? Infinity);
    const hasImmediates = this.#immediates.length + this.#dueImmediates.length > 0;
    if (!hasImmediates) this.#phase = "timers";
    if (hasImmediates || nextMs < Infinity) this.wakeAt(hasImmediates ? this.nowMs : nextMs);
  }
}
