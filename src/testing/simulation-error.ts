/** The details of a failed simulation. */
export interface SimulationFailure {
  readonly seed: number;
  /** A one-line description of the failure. */
  readonly reason: string;
  /** A multi-line report: how to reproduce the failure, the injected faults and the last events. */
  readonly report: string;
  readonly cause?: unknown;
}

/**
 * Thrown when a simulated test fails. The message starts with the seed that reproduces the failure.
 * If the test threw an error, `cause` holds it.
 */
export class SimulationError extends Error {
  override readonly name = "SimulationError";
  /** The seed that reproduces the failure. */
  readonly seed: number;
  /** A multi-line report: how to reproduce the failure, the injected faults and the last events. */
  readonly report: string;

  constructor({ seed, reason, report, cause }: SimulationFailure) {
    super(`seed ${seed}: ${reason}`, cause === undefined ? undefined : { cause });
    this.seed = seed;
    this.report = report;
  }
}
