import type { ScheduledEvent } from "./event-queue.ts";
import { defaultPrice, TurnCost, type WorkPrice } from "./turn-cost.ts";
import type { Turn, World } from "./world.ts";

/**
 * One incarnation of a node's OS process. All input goes through `enter`, which delays it while the
 * process is paused and drops it after the process exits.
 */
export class Process implements Turn {
  readonly nodeId: number;
  /** How many times the node has been started, counting from 1. */
  readonly incarnation: number;
  readonly #world: World;
  readonly #entered: (process: Process) => void;
  #alive = true;
  #resumesMs = 0;
  #backlog: (() => void)[] = [];
  #resume: ScheduledEvent | undefined;
  readonly #onEnd: (() => void)[] = [];
  readonly #cost: TurnCost;

  /** `entered` is called before each event in the process. */
  constructor(
    world: World,
    nodeId: number,
    incarnation: number,
    entered: (process: Process) => void,
    price: WorkPrice = defaultPrice,
  ) {
    this.#cost = new TurnCost(price);
    this.#world = world;
    this.nodeId = nodeId;
    this.incarnation = incarnation;
    this.#entered = entered;
  }

  get alive(): boolean {
    return this.#alive;
  }

  /** The process's world time, which runs ahead of the world during a stall. */
  get nowMs(): number {
    return Math.max(this.#world.nowMs, this.#resumesMs) + this.#cost.tookMs;
  }

  get isPaused(): boolean {
    return this.#resumesMs > this.#world.nowMs;
  }

  /** Pauses the process. If called from a handler, the rest of that handler counts as late. */
  pause(durationMs: number): void {
    if (!this.#alive) return;
    this.#resumesMs = Math.max(this.#resumesMs, this.#world.nowMs + durationMs);
    this.#world.note(
      "pause",
      this.nodeId,
      this.#resumesMs,
      () => `for ${durationMs.toFixed(1)} ms`,
    );
    this.#resume ??= this.#world.scheduleAt(this.#resumesMs, () => this.#drain());
  }

  /** Ends the event-loop iteration, and pauses for the time that its work cost. */
  end(): void {
    const { nowMs } = this;
    if (this.#cost.end() > 0) this.pause(nowMs - this.#world.nowMs);
  }

  spare(steps: number): void {
    this.#cost.spare(steps);
  }

  /** Runs `handler` now, after the current pause, or never if the process has exited. */
  enter(handler: () => void): void {
    if (!this.#alive) return;
    if (this.isPaused || this.#backlog.length > 0) {
      this.#backlog.push(handler);
      return;
    }
    this.#runNow(handler);
  }

  /** Schedules `handler` in this process, `delayMs` of world time after its `nowMs`. */
  schedule(delayMs: number, handler: () => void): ScheduledEvent {
    const atMs = this.nowMs + Math.max(0, delayMs);
    return this.#world.scheduleAt(atMs, () => this.enter(handler));
  }

  /** Stops the process immediately, like `kill -9`. */
  kill(): void {
    if (!this.#alive) return;
    this.#alive = false;
    this.#backlog = [];
    for (const listener of this.#onEnd.splice(0)) listener();
  }

  /** Calls `listener` once when the process exits, or immediately if it already has. */
  whenEnded(listener: () => void): void {
    if (this.#alive) this.#onEnd.push(listener);
    else listener();
  }

  #runNow(handler: () => void): void {
    this.#entered(this);
    this.#world.beginTurn(this);
    this.#cost.begin();
    handler();
  }

  /** Runs the queued handlers in arrival order, one per event. */
  #drain(): void {
    this.#resume = undefined;
    if (!this.#alive) return;
    if (this.isPaused) {
      this.#resume = this.#world.scheduleAt(this.#resumesMs, () => this.#drain());
      return;
    }
    const next = this.#backlog.shift();
    if (next === undefined) return;
    this.#runNow(next);
    if (this.#backlog.length > 0) this.#resume = this.#world.schedule(0, () => this.#drain());
  }
}
