import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { LocalWatch } from "../../member/node/watch/local-watch.ts";

const spanMs = 20;
/** Number of responses per time window after which pacing starts. */
const answersMax = 100;
/** The window grows with the number of busy watches, up to this factor, which caps the delay. */
const spansMax = 3;
/** How long pacing stays off after a delay that merged nothing. Doubles while that repeats. */
const pauseMs = { first: 1_000, max: 60_000 };

/** A stream is quiet for this many responses after it has been idle for this long. */
const quiet = { answersMax: 8, idleMs: 1_000 };

type Paced = Pick<LocalWatch, "onReadable">;

/**
 * Batches the events of a busy stream. Each response belongs to one watch, and processing a
 * response costs the client far more than processing one extra event. Once a stream has sent many
 * responses in a time window, each watch gets only one batch per window. An idle watch is always
 * notified immediately.
 *
 * A writer that waits for its watchers writes nothing during the delay. If a delay merged no
 * revisions, pacing therefore pauses, until a response shows that they queue up again.
 */
export class WatchPace {
  readonly #clock: Pick<Clock, "nowMs" | "setTimer">;
  readonly #served = new Set<Paced>();
  readonly #waiting = new Set<Paced>();
  #sinceMs = Number.NEGATIVE_INFINITY;
  #answers = 0;
  #lastAnswerMs = Number.NEGATIVE_INFINITY;
  #answersSinceIdle = 0;
  #timer: Timer | undefined;
  /** Whether a delay has ended, and no response since then has had several revisions. */
  #wasUseless = false;
  #pauseMs = pauseMs.first;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "nowMs" | "setTimer">) {
    this.#clock = clock;
  }

  /** Whether the stream can afford one response per revision, which is what etcd sends. */
  get isQuiet(): boolean {
    return this.#answersSinceIdle < quiet.answersMax || this.#isIdleAt(this.#clock.nowMs());
  }

  /** Whether the watch must wait. If so, its `onReadable` is called when the window ends. */
  holdsBack(watch: Paced): boolean {
    if (this.#answers < answersMax || !this.#served.has(watch)) return false;
    const nowMs = this.#clock.nowMs();
    if (this.#wasUseless) {
      this.#wasUseless = false;
      this.#pausedUntilMs = nowMs + this.#pauseMs;
      this.#pauseMs = Math.min(2 * this.#pauseMs, pauseMs.max);
    }
    const leftMs = this.#endMs - nowMs;
    if (leftMs <= 0 || nowMs < this.#pausedUntilMs) return false;
    this.#waiting.add(watch);
    this.#timer ??= this.#clock.setTimer(leftMs, () => this.#release());
    return true;
  }

  /** Records that a response was sent for the watch. `isMerged` is true if it had several revisions. */
  told(watch: Paced, isMerged = false): void {
    if (isMerged) {
      this.#wasUseless = false;
      this.#pauseMs = pauseMs.first;
      this.#pausedUntilMs = Number.NEGATIVE_INFINITY;
    }
    const nowMs = this.#clock.nowMs();
    if (nowMs >= this.#endMs) this.#begin(nowMs);
    this.#answersSinceIdle = this.#isIdleAt(nowMs) ? 1 : this.#answersSinceIdle + 1;
    this.#lastAnswerMs = nowMs;
    this.#answers += 1;
    this.#served.add(watch);
  }

  close(): void {
    this.#timer?.cancel();
  }

  #isIdleAt(nowMs: number): boolean {
    return nowMs - this.#lastAnswerMs >= quiet.idleMs;
  }

  get #endMs(): number {
    const spans = Math.min(Math.max(1, Math.ceil(this.#served.size / answersMax)), spansMax);
    return this.#sinceMs + spans * spanMs;
  }

  #release(): void {
    this.#timer = undefined;
    this.#wasUseless = true;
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
