import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { World } from "./world.ts";

/** The wall-clock start of every simulation: 2023-11-14T22:13:20Z. */
const epochMs = 1_700_000_000_000;

/** A drift-free clock in world time, for code that runs outside the nodes. */
export class WorldClock implements Clock {
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Fractional virtual milliseconds since the simulation began. */
  nowMs(): number {
    return this.#world.nowMs;
  }

  /** The wall-clock time, which is deterministic for a given virtual moment. */
  wallMs(): number {
    return epochMs + this.#world.nowMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const event = this.#world.schedule(delayMs, callback);
    return {
      cancel: () => {
        event.cancelled = true;
      },
    };
  }

  defer(callback: () => void): void {
    this.#world.schedule(0, callback);
  }
}
