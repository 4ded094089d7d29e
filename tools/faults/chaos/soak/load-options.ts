/** Options of the load generator, passed as JSON on its command line. */
export interface LoadOptions {
  readonly name: string;
  /** `host:port` of all nodes. */
  readonly endpoints: readonly string[];
  readonly seed: number;
  /** The monotonic start time of the run, in nanoseconds, as a decimal string. */
  readonly startNs: string;
  /** How long to measure the cluster's capacity at the start. */
  readonly calibrateMs: number;
  /** The fraction of that capacity to offer afterwards. */
  readonly share: number;
  /** An optional cap on the rate, for shared machines. */
  readonly perSecondMax: number | undefined;
  readonly everyMs: number;
}

/** The prefix of the load's keys. All other keys sort before it. */
export const loadPrefix = "~load/";
