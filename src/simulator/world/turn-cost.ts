import { stepsDone, type WorkDone, type WorkKind, workDone, workSince } from "../../base/work.ts";

/** The simulated cost of work in a process. */
export interface WorkPrice {
  /** Milliseconds per step of work. */
  readonly stepMs: number;
  /** Called for each event-loop iteration of 1 ms or more, with the work done in it. */
  readonly onTurn?: (tookMs: number, work: readonly (readonly [WorkKind, number])[]) => void;
}

/** A step (one key, event, entry or KiB) takes about a microsecond. */
export const defaultPrice: WorkPrice = { stepMs: 0.001 };

/**
 * Charges a process for the work in its current event-loop iteration, in whole milliseconds, so
 * that its clock advances while it works.
 */
export class TurnCost {
  readonly #price: WorkPrice;
  #from: { steps: number; readonly work: WorkDone } | undefined;

  constructor(price: WorkPrice) {
    this.#price = price;
  }

  begin(): void {
    this.#from ??= { steps: stepsDone(), work: workDone() };
  }

  get tookMs(): number {
    if (this.#from === undefined) return 0;
    return Math.floor((stepsDone() - this.#from.steps) * this.#price.stepMs);
  }

  /** Excludes steps that the process did not perform itself. */
  spare(steps: number): void {
    if (this.#from !== undefined) this.#from.steps += steps;
  }

  /** Ends the iteration and returns its duration. */
  end(): number {
    const { tookMs } = this;
    const from = this.#from;
    this.#from = undefined;
    if (from !== undefined && tookMs > 0) this.#price.onTurn?.(tookMs, workSince(from.work));
    return tookMs;
  }
}
