import type { CancelSignal } from "@d-engine/core";
import { type Gauge, Waiter } from "../waiter.js";

/**
 * The answer of a read that is too long for one turn of the event loop: `steps` does a part of the work
 * each time that it is asked for the next one, and returns the answer at the end. Its parts may lie
 * many writes apart, so it reads a view that does not change.
 */
export class LongRead<T> {
  readonly steps: Iterator<unknown, T>;

  constructor(steps: Iterator<unknown, T>) {
    this.steps = steps;
  }
}

/** Somebody who waits for a read, and how it is served. */
export class PendingRead extends Waiter<unknown> {
  /** Called once; it may return a `LongRead`. */
  readonly serve: () => unknown;
  /** What is left of a long one that has begun. */
  steps: Iterator<unknown, unknown> | undefined;

  constructor(
    gauge: Gauge,
    deadlineMs: number,
    serve: () => unknown,
    signal: CancelSignal | undefined,
  ) {
    super(gauge, 0, deadlineMs, asIs, signal);
    this.serve = serve;
  }
}

function asIs(value: unknown): unknown {
  return value;
}
