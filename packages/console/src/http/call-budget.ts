import { EngineError } from "@d-engine/core";

/** Token bucket: burst size and refill rate. */
const callsMax = 60;
const callsPerSecond = 20;
const streamsMax = 32;

/** Limits the total load that all open pages can put on the node. */
export class CallBudget {
  readonly #nowMs: () => number;
  #left = callsMax;
  #sinceMs: number;
  #streams = 0;

  /** `nowMs` must be a monotonic clock. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#sinceMs = nowMs();
  }

  /** @throws EngineError `RATE_LIMITED` */
  takeCall(): void {
    const nowMs = this.#nowMs();
    const regained = ((nowMs - this.#sinceMs) * callsPerSecond) / 1_000;
    this.#left = Math.min(callsMax, this.#left + regained);
    this.#sinceMs = nowMs;
    if (this.#left < 1) {
      const message = `the console accepts ${callsPerSecond} calls per second; try again in a second`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
    }
    this.#left -= 1;
  }

  /** Counts a stream as open until `ended` aborts. */
  takeStream(ended: AbortSignal): void {
    this.#streams += 1;
    ended.addEventListener("abort", () => (this.#streams -= 1), { once: true });
  }

  /** @throws EngineError `RATE_LIMITED` */
  checkStreams(): void {
    if (this.#streams < streamsMax) return;
    const message = `this node already has ${streamsMax} console streams open; close a console tab`;
    throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
  }
}
