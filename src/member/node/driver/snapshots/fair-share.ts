import type { Clock } from "../../../../base/ports/clock.ts";
import { sleep } from "../../../../base/timing/sleep.ts";

/**
 * Lets background work use an idle event loop freely, but gives it only a small share of a busy
 * one. A snapshot of a million keys takes a second of work. Simply alternating pieces of that work
 * with requests would take most of a busy node's time until the snapshot finished.
 *
 * A briefly idle event loop is not really free: callers are waiting for the disk, and a piece of
 * work started at that moment delays their results. So the share is measured in time, and applies
 * until the node has had no requests for a while.
 */
export class FairShare {
  readonly #clock: Clock;
  readonly #activity: () => number;
  readonly #urgency: () => number;
  readonly #kind: (typeof kinds)[keyof typeof kinds];
  #seenActivity: number;
  #markMs: number;
  /** Time still owed to other work before the next piece. */
  #owedMs = 0;
  /** Number of consecutive pieces of work with no request in between. */
  #quietPieces = 0;

  /**
   * The value of `activity` changes whenever the node serves a request. `urgency` returns the
   * factor by which the background work is overdue. The share left to other work is divided by that
   * factor, down to an equal split.
   */
  constructor(
    clock: Clock,
    activity: () => number,
    urgency: () => number,
    kind: keyof typeof kinds = "maintenance",
  ) {
    this.#kind = kinds[kind];
    this.#clock = clock;
    this.#activity = activity;
    this.#urgency = urgency;
    this.#seenActivity = activity();
    this.#markMs = clock.nowMs();
  }

  /** Marks the start of a piece of work. */
  begin(): void {
    this.#markMs = this.#clock.nowMs();
  }

  /** Marks the point where the piece finishes or starts waiting for the disk. */
  end(): void {
    const nowMs = this.#clock.nowMs();
    const part = Math.max(1, othersPart / Math.max(1, this.#urgency()));
    this.#owedMs = Math.min(part * (nowMs - this.#markMs), pauseMaxMs);
    this.#markMs = nowMs;
  }

  /** Resolves once other work has had its share of time, or after one yield if the node is idle. */
  async turn(): Promise<void> {
    const { idleTurnMs, quietPieces, ref } = this.#kind;
    const beganMs = this.#clock.nowMs();
    await new Promise<void>((resolve) => this.#clock.defer(resolve));
    const nowMs = this.#clock.nowMs();
    const activity = this.#activity();
    // Time only the yield, because a wait for the disk says nothing about other activity.
    const isQuiet = nowMs - beganMs < idleTurnMs && activity === this.#seenActivity;
    this.#seenActivity = activity;
    this.#quietPieces = isQuiet ? this.#quietPieces + 1 : 0;
    const pauseMs = this.#owedMs - (nowMs - this.#markMs);
    if (pauseMs <= 0 || this.#quietPieces >= quietPieces) return;
    await sleep(this.#clock, pauseMs, { ref });
  }
}

/**
 * Time left to other work, as a multiple of the background work's time. With 1 ms pieces, requests
 * barely notice, and a busy node takes four times as long for a snapshot as an idle one. With a
 * much smaller share, a snapshot of a million keys would take minutes, while the log grows and
 * overwritten values stay in memory.
 */
const othersPart = 3;
/** Caps the pause, so that a single slow piece of work does not cause a long one. */
const pauseMaxMs = 100;
/**
 * A yield shorter than `idleTurnMs` means that the event loop is idle. The node counts as idle after
 * `quietPieces` pieces without a request.
 */
const kinds = {
  /** Idle yields take microseconds, and 40 pieces about 250 ms, including pauses. */
  maintenance: { idleTurnMs: 0.1, quietPieces: 40, ref: false },
  /**
   * A transfer pins files while it lasts, so a few requests a second must not slow it down. Its own
   * I/O lengthens the yields, and nothing else may keep its reader's process alive.
   */
  transfer: { idleTurnMs: 0.5, quietPieces: 2, ref: true },
};
