import type { CancelSignal } from "../../../../base/ports/cancel-signal.ts";
import { type Gauge, Waiter } from "../waiter.ts";

/**
 * The result of a read that is too long for one event-loop iteration. Each call to `steps.next()`
 * does part of the work, and the last call returns the result. Writes may be applied between steps,
 * so the read must use an immutable snapshot view.
 */
export class LongRead<T> {
  readonly steps: Iterator<unknown, T>;
  /** Keeps the view readable behind other long reads, until the returned function is called. */
  readonly hold?: (() => () => void) | undefined;

  constructor(steps: Iterator<unknown, T>, hold?: () => () => void) {
    this.steps = steps;
    this.hold = hold;
  }
}

/** A pending read and the function that serves it. */
export class PendingRead extends Waiter<unknown> {
  /** Called once. May return a `LongRead`. */
  readonly serve: () => unknown;
  /** The remaining steps of a long read that has started. */
  steps: Iterator<unknown, unknown> | undefined;
  /** Releases the view of a long read that has started. */
  releaseView: (() => void) | undefined;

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
