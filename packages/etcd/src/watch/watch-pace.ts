import type { Clock, Timer } from "@d-engine/core";
import type { LocalWatch } from "@d-engine/node";

const spanMs = 20;
/** Number of responses per time window after which pacing starts. */
const answersMax = 100;
/** The window grows with the number of busy watches, up to this factor, which caps the delay. */
const spansMax = 3;

type Paced = Pick<LocalWatch, "onReadable">;

/**
 * Batches the events of a busy stream. Each response belongs to one watch, and processing a
 * response costs the client far more than processing one extra event. Once a stream has sent many
 * responses in a time window, each watch gets only one batch per window. An idle watch is always
 * notified immediately.
 */
export class WatchPace {
  readonly #clock: Pick<Clock, "nowMs" | "setTimer">;
  readonly #served = new Set<Paced>();
  readonly #waiting = new Set<Paced>();
  #sinceMs = Number.NEGATIVE_INFINITY;
  #answers = 0;
  #timer: Timer | undefined;

  constructor(clock: Pick<Clock, "nowMs" | "setTimer">) {
    this.#clock = clock;
  }

  /** Whether the watch must wait. If so, its `onReadable` is called when the window ends. */
  holdsBack(watch: Paced): boolean {
    if (this.#answers < answersMax || !this.#served.has(watch)) return false;
    const leftMs = this.#endMs - this.#clock.nowMs();
    if (leftMs <= 0) return false;
    this.#waiting.add(watch);
    this.#timer ??= this.#clock.setTimer(leftMs, () => this.#release());
    return true;
  }

  /** Records that a response was sent for the watch. */
  told(watch: Paced): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs >= this.#endMs) this.#begin(nowMs);
    this.#answers += 1;
    this.#served.add(watch);
  }

  close(): void {
    this.#timer?.cancel();
  }

  get #endMs(): number {
    const spans = Math.min(Math.max(1, Math.ceil(this.#served.size / answersMax)), spansMax);
    return this.#sinceMs + spans * spanMs;
  }

  #release(): void {
    this.#timer = undefined;
    this.#begin(this.#clock.nowMs());
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const watch of waiting) watch.onReadable?.();
  }

  #begin(nowMs: number): void {
    this.#sinceMs = nowMs;
    this.#answers = 0;
    this.#served.clear();
  }
}
