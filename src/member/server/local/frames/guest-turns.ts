import type { Clock } from "../../../../base/ports/clock.ts";
import type { PortMetrics } from "../../wire/port-metrics.ts";

export interface TurnTaker {
  /** Serves the frames that have arrived. Returns false if it had to stop at `untilMs`. */
  takeTurn(nowMs: number, untilMs: number): boolean;
}

/** Time that guests may use in one event-loop iteration. */
const sliceMs = 10;
/** A chunk of this size may be followed by many more in the same iteration. */
const burstBytes = 16 * 1024;
/** A guest counts as alone once it has sent this many chunks in a row. */
const aloneChunks = 8;

/**
 * Decides when the frames of guests are served. A lone guest is served at once. Several are served
 * together at the end of the event-loop iteration, so that their writes share a sync.
 */
export class GuestTurns {
  readonly #clock: Clock;
  readonly #metrics: PortMetrics;
  readonly #waiting = new Set<TurnTaker>();
  #last: TurnTaker | undefined;
  #chunksInRow = aloneChunks;

  constructor(clock: Clock, metrics: PortMetrics) {
    this.#clock = clock;
    this.#metrics = metrics;
  }

  received(guest: TurnTaker, bytes: number): void {
    this.#chunksInRow = guest === (this.#last ?? guest) ? this.#chunksInRow + 1 : 0;
    this.#last = guest;
    if (this.#chunksInRow >= aloneChunks && bytes < burstBytes && this.#waiting.size === 0) {
      const nowMs = this.#clock.nowMs();
      if (guest.takeTurn(nowMs, nowMs + sliceMs)) return;
    }
    this.wait(guest);
  }

  /** Serves `guest` at the end of the iteration, or later if others use up the time. */
  wait(guest: TurnTaker): void {
    if (this.#waiting.size === 0) this.#clock.defer(this.#serveWaiting);
    this.#waiting.add(guest);
  }

  readonly #serveWaiting = (): void => {
    const guests = [...this.#waiting];
    this.#waiting.clear();
    const untilMs = this.#clock.nowMs() + sliceMs;
    const unfinished: TurnTaker[] = [];
    for (const guest of guests) {
      const nowMs = this.#clock.nowMs();
      if (nowMs >= untilMs) this.wait(guest);
      else if (!guest.takeTurn(nowMs, untilMs)) unfinished.push(guest);
    }
    for (const guest of unfinished) this.wait(guest);
    this.#metrics.requestWaits = (this.#metrics.requestWaits ?? 0) + this.#waiting.size;
  };
}
