import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Prng } from "../prng.ts";
import type { Process } from "./process.ts";

/** How a node's clocks deviate from world time. Faults change this during a run. */
export interface ClockState {
  /** Local milliseconds per millisecond of world time. */
  rate: number;
  /** The wall clock's offset from world time. */
  wallOffsetMs: number;
}

/** Random stalls when a handler reads the clock, modeling garbage collection or SIGSTOP. */
export interface StallProfile {
  /** The probability of a stall per clock read. */
  chance: number;
  readonly maxMs: number;
}

/** A process's clock. Its monotonic time starts at a random value in each process. */
export class ProcessClock implements Clock {
  readonly #process: Process;
  readonly #state: ClockState;
  readonly #stalls: StallProfile;
  readonly #random: Prng;
  #localMs: number;
  #trueMs: number;
  #rate: number;

  constructor(process: Process, state: ClockState, stalls: StallProfile, random: Prng) {
    this.#process = process;
    this.#state = state;
    this.#stalls = stalls;
    this.#random = random;
    this.#localMs = random.uniform(0, 1_000_000);
    this.#trueMs = process.nowMs;
    this.#rate = state.rate;
  }

  nowMs(): number {
    if (this.#stalls.chance > 0 && this.#random.chance(this.#stalls.chance)) {
      this.#process.pause(this.#random.logUniform(1, this.#stalls.maxMs));
    }
    return this.#advance();
  }

  wallMs(): number {
    return 1_700_000_000_000 + this.#process.nowMs + this.#state.wallOffsetMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    this.#advance();
    // Like Node's timers, wait at least 1 ms. This also guarantees progress, because a tiny delay
    // could be lost to floating-point rounding.
    const event = this.#process.schedule(Math.max(1, delayMs) / this.#rate, () => {
      if (!cancelled) callback();
    });
    let cancelled = false;
    return {
      cancel: () => {
        cancelled = true;
        event.cancelled = true;
      },
    };
  }

  defer(callback: () => void): void {
    this.#process.schedule(0, callback);
  }

  /** Adds the time since the last read, at the rate that applied then. */
  #advance(): number {
    const trueMs = this.#process.nowMs;
    this.#localMs += (trueMs - this.#trueMs) * this.#rate;
    this.#trueMs = trueMs;
    this.#rate = this.#state.rate;
    return this.#localMs;
  }
}
