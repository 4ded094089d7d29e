import { EngineError } from "../../../base/errors.ts";
import type { CallOptions } from "../../../client/api/client-types.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { BackpressureQueue, QUEUE_LIMITS } from "../../node/kv-node/backpressure-queue.ts";
import { ProcessRef } from "../process-ref.ts";

/** Limits the calls in flight, and queues the others like the client of an embedded engine. */
export class CallQueue {
  readonly #queue: BackpressureQueue;
  readonly #max: number;
  #inFlight = 0;
  #rejected = 0;

  constructor(max: number, timeoutMs: number, pausedUntilMs?: () => number) {
    this.#max = max;
    this.#queue = new BackpressureQueue({
      clock: nodeClock,
      keepAlive: new ProcessRef(),
      rejectedCount: () => this.#rejected,
      appendFailureCount: () => 0,
      isOverloaded: () => false,
      timeoutMs,
      pausedUntilMs,
      retryAfterMs,
      ...QUEUE_LIMITS,
    });
  }

  run<T, Options extends CallOptions>(
    call: (options: Options | undefined) => Promise<T>,
    bytes: number,
    options: Options | undefined,
  ): Promise<T> {
    if (this.#inFlight < this.#max && this.#queue.length === 0) return this.#counted(call(options));
    const attempt = (rest: Options | undefined): Promise<T> => {
      // The queue passes on the time that is left. A default timeout starts over instead.
      if (this.#inFlight < this.#max)
        return this.#counted(call(options?.timeoutMs === undefined ? options : rest));
      this.#rejected += 1;
      const message = `${this.#max} calls are in flight to the host, and too many more are queued`;
      return Promise.reject(new EngineError("RATE_LIMITED", message, { retryAfterMs }));
    };
    return this.#queue.run(attempt, bytes, options);
  }

  #counted<T>(answer: Promise<T>): Promise<T> {
    this.#inFlight += 1;
    answer.then(this.#onSettled, this.#onSettled);
    return answer;
  }

  readonly #onSettled = (): void => {
    this.#inFlight -= 1;
  };
}

const retryAfterMs = 100;
