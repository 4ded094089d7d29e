import type { Call } from "./call.ts";
import type { HandlerRun } from "./handler-run.ts";

/** A loop over a list of this length still gets to its end, and to its `finally`. */
const roundsMax = 1_000;
/** Stops a loop that pauses in its `catch`, whose timers would keep the process alive. */
const overMsMax = 5_000;

/**
 * Limits how often a run rejects calls without doing any work (rule: no-spin). A call that is made after
 * a refusal starts a new round. So calls that were made together count once, and get the same treatment.
 */
export class Refusals {
  round = 0;
  readonly #run: HandlerRun;
  #roundOfLastOutcome = 0;
  #overSinceMs: number | undefined;

  constructor(run: HandlerRun) {
    this.#run = run;
  }

  /** A run that delivers outcomes is not spinning. */
  onDelivered(): void {
    this.#roundOfLastOutcome = this.round;
  }

  /** Counts the refusal of a call. Returns whether the handler may learn of it. */
  count(call: Call): boolean {
    if (call.round === this.round) this.round += 1;
    if (call.round - this.#roundOfLastOutcome >= roundsMax) return false;
    const { port, state, task } = this.#run;
    if (state === "running" && !port.isOver && !port.signal.aborted) return true;
    const nowMs = port.clock.nowMs();
    this.#overSinceMs ??= nowMs;
    // Only an answer lets the handler release a lock.
    const isHolding = call.isEnclosed || task.isHolding;
    return isHolding || nowMs - this.#overSinceMs < overMsMax;
  }
}
