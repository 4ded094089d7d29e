import { MessageChannel } from "node:worker_threads";
import { realTime } from "../../base/timing/real-time.ts";
import { stepsDone } from "../../base/work.ts";
import { EventQueue, type ScheduledEvent } from "./event-queue.ts";
import { Trace } from "./trace.ts";

/** One event-loop iteration of a process: an event, and the promises that it settles. */
export interface Turn {
  end(): void;
  /** Excludes `steps` from the work charged to this iteration. */
  spare(steps: number): void;
}

/**
 * The simulated timeline. Events run in time order, and all microtasks drain between them, so a run
 * depends only on its seed.
 */
export class World {
  readonly trace = new Trace();
  /** Called after each event, when its promises have settled. */
  afterEvent: (() => void) | undefined;
  readonly #queue = new EventQueue();
  #nowMs = 0;
  #stopped = false;
  #events = 0;
  #isAside = false;
  /** The event-loop iteration of the currently running process. */
  #turn: Turn | undefined;

  /** World time: the true simulated time, from which the nodes' clocks drift. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** The number of events run so far. */
  get events(): number {
    return this.#events;
  }

  /** The number of queued events, including canceled ones. */
  get pending(): number {
    return this.#queue.length;
  }

  /** The number of queued events that are not canceled. */
  get planned(): number {
    return this.#queue.planned;
  }

  schedule(delayMs: number, run: () => void): ScheduledEvent {
    return this.#queue.push(this.#nowMs + Math.max(0, delayMs), run);
  }

  /** Schedules an event. A time in the past means now. */
  scheduleAt(atMs: number, run: () => void): ScheduledEvent {
    return this.#queue.push(Math.max(this.#nowMs, atMs), run);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.schedule(delayMs, resolve);
    });
  }

  note(what: string, subject: number, value: number, detail?: () => string): void {
    this.trace.note(this.#nowMs, what, subject, value, detail);
  }

  /** Charges work to `turn` until the event ends or another iteration begins. */
  beginTurn(turn: Turn): void {
    if (this.#turn !== turn) this.endTurn();
    this.#turn = turn;
  }

  endTurn(): void {
    const turn = this.#turn;
    this.#turn = undefined;
    turn?.end();
  }

  /** Whether a checker's inspection is running. */
  get isAside(): boolean {
    return this.#isAside;
  }

  /** Runs a checker's inspection, which no process is charged for and no disk fault affects. */
  aside<T>(look: () => T): T {
    if (this.#isAside) return look();
    const before = stepsDone();
    this.#isAside = true;
    try {
      return look();
    } finally {
      this.#isAside = false;
      this.#turn?.spare(stepsDone() - before);
    }
  }

  /** Makes the current `run` return before the next event. */
  stop(): void {
    this.#stopped = true;
  }

  /** Advances time until `untilMs` or `done()`, and resolves with whether `done` ended it. */
  run(untilMs: number, done: () => boolean = never): Promise<boolean> {
    this.#stopped = false;
    return new Promise((resolve, reject) => {
      onFreshStack(() => {
        try {
          resolve(this.#runEvents(untilMs, done));
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  #runEvents(untilMs: number, done: () => boolean): boolean {
    while (!done()) {
      const nextMs = this.#queue.nextMs;
      if (this.#stopped || nextMs === undefined || nextMs > untilMs) {
        if (!this.#stopped) this.#nowMs = Math.max(this.#nowMs, untilMs);
        return false;
      }
      this.#nowMs = nextMs;
      this.#events += 1;
      this.#queue.pop()!.run();
      settle();
      this.endTurn();
      this.afterEvent?.();
    }
    return true;
  }
}

/**
 * Calls `callback` outside any microtask, so that it can drain them, and always on the same stack.
 * Failed jobs store their stack traces, whose sizes affect a run. An immediate would not do: its stack
 * has one more frame while any AsyncLocalStorage in the process is enabled.
 */
function onFreshStack(callback: () => void): void {
  const { port1, port2 } = new MessageChannel();
  port1.once("message", () => {
    port1.close();
    realTime.nextTick(callback);
  });
  port2.postMessage(undefined);
}

function never(): boolean {
  return false;
}

/**
 * Drains the microtask queue. Simulations do no real I/O, so this is equivalent to a real
 * event-loop iteration at a tenth of the cost.
 */
const settle = (process as unknown as { _tickCallback: () => void })._tickCallback;
