/** Options of a process that runs lock holders, lease holders and watchers. */
export interface CoordinationSiteOptions {
  /** The prefix of its clients' names. */
  readonly name: string;
  /** The initial `host:port` endpoints of its clients. */
  readonly endpoints: readonly string[];
  readonly seed: number;
  /** The monotonic start time of the run, in nanoseconds, as a decimal string. */
  readonly startNs: string;
  /** The locks that all holders contend for. */
  readonly locks: readonly string[];
  /** Only keys that sort before this one are watched. Defaults to all keys. */
  readonly watchedBelow?: string | undefined;
}
