import { readFileSync } from "node:fs";
import type { Clock, Timer } from "@d-engine/core";
import { bestEffort } from "@d-engine/storage/internal";

const pollMs = 250;
/** A busy host writes twice a second. After this long without a write, it counts as frozen. */
const silentMs = 2_500;
/** A slow call has the host observed for this long, even if it does not seem busy at first. */
const doubtMs = 3_000;

/** Finds out from `lock/busy` whether the host is alive with a blocked event loop. */
export class BusyHost {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #onPause: (durationMs: number) => void;
  #text = "";
  #changedMs = Number.NEGATIVE_INFINITY;
  #doubtedMs = 0;
  #timer: Timer | undefined;

  /** `onPause` is called with each period in which the host was seen to be busy. */
  constructor(path: string, clock: Clock, onPause: (durationMs: number) => void) {
    this.#path = path;
    this.#clock = clock;
    this.#onPause = onPause;
  }

  get isBusy(): boolean {
    let text = "";
    // The file is absent most of the time.
    bestEffort(() => {
      text = readFileSync(this.#path, "latin1");
    });
    const nowMs = this.#clock.nowMs();
    if (text !== "" && text !== this.#text) [this.#text, this.#changedMs] = [text, nowMs];
    return nowMs - this.#changedMs < silentMs;
  }

  /** Observes the host for as long as it is busy, because a call has been waiting for it. */
  doubt(): void {
    this.#doubtedMs = this.#clock.nowMs();
    if (this.#timer === undefined) this.#poll();
  }

  #poll(): void {
    const { isBusy } = this;
    if (isBusy) this.#onPause(pollMs);
    const isOver = !isBusy && this.#clock.nowMs() - this.#doubtedMs >= doubtMs;
    this.#timer = isOver ? undefined : this.#clock.setTimer(pollMs, () => this.#poll());
  }
}
