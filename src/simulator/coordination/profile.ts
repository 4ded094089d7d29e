/** The workload of transactions, ranges, watches and leases. Times are in milliseconds. */
export interface CoordinationProfile {
  /** The number of programs, each with its own production client. */
  readonly programs: number;
  /** The number of open watches per program. */
  readonly watches: number;
  /** The mean delay between a program's operations. */
  readonly thinkMs: number;
  /** The minimum and maximum TTL. */
  readonly ttlMs: readonly [number, number];
  /** The probability that an operation is a compaction. */
  readonly compactChance: number;
}
