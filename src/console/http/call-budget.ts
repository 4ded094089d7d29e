import { EngineError } from "../../base/errors.ts";
import { TokenBucket } from "../../base/timing/token-bucket.ts";

/** Token bucket: burst size and refill rate. */
const callsMax = 60;
const callsPerSecond = 20;
const streamsMax = 32;

/** Limits the total load that all open pages can put on the node. */
export class CallBudget {
  readonly #nowMs: () => number;
  readonly #calls: TokenBucket;
  #streams = 0;

  /** `nowMs` must be a monotonic clock. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#calls = new TokenBucket({ perSecond: callsPerSecond, capacity: callsMax }, nowMs());
  }

  /** @throws EngineError `RATE_LIMITED` */
  takeCall(): void {
    if (!this.#calls.tryTake(1, this.#nowMs())) {
      const message = `the console accepts ${callsPerSecond} calls per second; try again in a second`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
    }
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
