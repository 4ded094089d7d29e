import type { Clock, Timer } from "@d-engine/core";
import type { LocalWatch } from "@d-engine/node";

const spanMs = 20;
/** Up to so many answers in a span, nothing is held back. */
const answersMax = 100;
/** More watches than that take several spans for an answer each, but no event is held back for longer than these. */
const spansMax = 3;

type Paced = Pick<LocalWatch, "onReadable">;

/**
 * Lets the events of a busy stream gather. An answer belongs to one watch, and costs a client far more than an event
 * in it. So once a stream has had many answers within a span, each of its watches gets one for that span, and what
 * comes later goes together into the next. A watch that has been quiet is always told at once.
 */
export class WatchPace {
  readonly #clock: Pick<Clock, "nowMs" | "setTimer">;
  readonly #told = new Set<Paced>();
  readonly #waiting = new Set<Paced>();
  #sinceMs = Number.NEGATIVE_INFINITY;
  #answers = 0;
  #timer: Timer | undefined;

  constructor(clock: Pick<Clock, "nowMs" | "setTimer">) {
    this.#clock = clock;
  }

  /** Whether the watch has to wait. If so, its `onReadable` is called when the span is over. */
  holdsBack(watch: Paced): boolean {
    if (this.#answers < answersMax || !this.#told.has(watch)) return false;
    const leftMs = this.#endMs - this.#clock.nowMs();
    if (leftMs <= 0) return false;
    this.#waiting.add(watch);
    this.#timer ??= this.#clock.setTimer(leftMs, () => this.#release());
    return true;
  }

  /** The watch gets an answer. */
  told(watch: Paced): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs >= this.#endMs) this.#begin(nowMs);
    this.#answers += 1;
    this.#told.add(watch);
  }

  close(): void {
    this.#timer?.cancel();
  }

  get #endMs(): number {
    const spans = Math.min(Math.max(1, Math.ceil(this.#told.size / answersMax)), spansMax);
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
    this.#told.clear();
  }
}
