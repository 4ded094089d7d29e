/** What the process of the load is told when it is started, as JSON on its command line. */
export interface LoadOptions {
  readonly name: string;
  /** `host:port` of all nodes. */
  readonly endpoints: readonly string[];
  readonly seed: number;
  /** The instant, on the machine's monotonic clock, from which times are counted. Decimal. */
  readonly startNs: string;
  /** How long it is measured at first what the cluster takes. */
  readonly calibrateMs: number;
  /** How much of that is offered from then on. */
  readonly share: number;
  /** And not more than this, if given: on a machine that others use. */
  readonly perSecondMax: number | undefined;
  readonly everyMs: number;
}

/** All keys of the load begin with this; those of everybody else sort before it. */
export const loadPrefix = "~load/";
