/** Options of a client process, passed as JSON on its command line. */
export interface SiteOptions {
  /** The prefix of its clients' names. */
  readonly name: string;
  /** The initial `host:port` endpoints of its clients. */
  readonly endpoints: readonly string[];
  /** The name and endpoint of the node that serves its eventual reads. */
  readonly local: { readonly node: string; readonly endpoint: string };
  readonly clients: number;
  /**
   * The root of an older, built checkout. If set, an equal number of extra clients run from that
   * build.
   */
  readonly olderRoot?: string;
  readonly seed: number;
  /** The monotonic start time of the run, in nanoseconds, as a decimal string. */
  readonly startNs: string;
  /** The longest delay between a client's operations. */
  readonly thinkMsMax: number;
  readonly electionTimeoutMs: number;
  /** The number of 20-second key epochs before keys are reused. */
  readonly keyEpochsMax: number;
  /** Records some reads with a stale value, which the checker must detect. */
  readonly sabotage: boolean;
}
