import type { Clock, Timer } from "../../../../base/ports/clock.ts";

/** After a burst, one report is sent in this time. */
const intervalMs = 50;
const burstMax = 10;

/**
 * Limits the reports that a runner sends. It sends from within `report`, because a handler that
 * computes lets no timer run. Of the reports that it holds back, it keeps only the newest.
 */
export class ProgressSender {
  readonly #clock: Clock;
  readonly #isBacklogged: () => boolean;
  readonly #send: (json: string) => void;
  #unsent: string | undefined;
  #newest: string | undefined;
  #timer: Timer | undefined;
  /** When a whole burst is allowed again. */
  #restedMs = 0;

  constructor(clock: Clock, isBacklogged: () => boolean, send: (json: string) => void) {
    this.#clock = clock;
    this.#isBacklogged = isBacklogged;
    this.#send = send;
  }

  report(json: string): void {
    if (json !== this.#newest) this.#newest = this.#unsent = json;
    if (this.#unsent !== undefined) this.#sendIfAllowed();
  }

  /** Sends the report that is held back, if there is one. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#unsent !== undefined) this.#send(this.#unsent);
    this.#unsent = undefined;
  }

  #sendIfAllowed(): void {
    const nowMs = this.#clock.nowMs();
    const restedMs = Math.max(nowMs, this.#restedMs) + intervalMs;
    if (restedMs <= nowMs + burstMax * intervalMs && !this.#isBacklogged()) {
      this.#restedMs = restedMs;
      return this.flush();
    }
    this.#timer ??= this.#clock.setTimer(intervalMs, () => {
      this.#timer = undefined;
      this.#sendIfAllowed();
    });
  }
}
