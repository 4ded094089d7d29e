import { type Clock, sleep } from "@d-engine/core";

/**
 * Has background work take what nobody else wants of the event loop, and a small part of the time
 * when somebody does. A snapshot of a million keys is a second of work: in turns with requests, one
 * piece each, it would take most of the time of a busy node for as long.
 *
 * An event loop that has nothing to do for a moment is not free: its callers wait for the disk, and
 * every piece that begins meanwhile is in the way of what the disk answers. So the part is one of
 * time, until nothing has been asked of the node for a while.
 */
export class FairShare {
  readonly #clock: Clock;
  readonly #activity: () => number;
  readonly #urgency: () => number;
  #seenActivity: number;
  #markMs: number;
  /** How long others may still have the event loop before the next piece. */
  #owedMs = 0;
  /** Pieces in a row during which nothing was asked. */
  #quietPieces = 0;

  /**
   * `activity` changes when the node has worked for somebody. `urgency` says how many times too long
   * the work takes already: so many times less is left to the others, down to an equal part.
   */
  constructor(clock: Clock, activity: () => number, urgency: () => number) {
    this.#clock = clock;
    this.#activity = activity;
    this.#urgency = urgency;
    this.#seenActivity = activity();
    this.#markMs = clock.nowMs();
  }

  /** A piece of work begins. */
  begin(): void {
    this.#markMs = this.#clock.nowMs();
  }

  /** It is done, or waits for the disk. */
  end(): void {
    const nowMs = this.#clock.nowMs();
    const part = Math.max(1, othersPart / Math.max(1, this.#urgency()));
    this.#owedMs = Math.min(part * (nowMs - this.#markMs), pauseMaxMs);
    this.#markMs = nowMs;
  }

  /** Resolves when the others have had their part since `end`, or nobody wants it. */
  async turn(): Promise<void> {
    const beganMs = this.#clock.nowMs();
    await new Promise<void>((resolve) => this.#clock.defer(resolve));
    const nowMs = this.#clock.nowMs();
    const activity = this.#activity();
    // The turn alone: a piece that had to wait for the disk says nothing of others.
    const isQuiet = nowMs - beganMs < idleTurnMs && activity === this.#seenActivity;
    this.#seenActivity = activity;
    this.#quietPieces = isQuiet ? this.#quietPieces + 1 : 0;
    const pauseMs = this.#owedMs - (nowMs - this.#markMs);
    if (pauseMs <= 0 || this.#quietPieces >= quietPieces) return;
    await sleep(this.#clock, pauseMs, { ref: false });
  }
}

/**
 * How much longer than the background work all others together may have: with pieces of a millisecond
 * a request hardly notices, and a busy node has its snapshot after four times as long as an idle one.
 * With much less of the time a snapshot of a million keys takes minutes, in which the log grows on and
 * what is overwritten stays in memory.
 */
const othersPart = 3;
/** A single slow piece does not stop the work for long. */
const pauseMaxMs = 100;
/** A turn of the event loop in which nobody had anything to do takes a few microseconds. */
const idleTurnMs = 0.1;
/** With their pauses about a quarter of a second. */
const quietPieces = 40;
