/** How full a node's store and disk are. */
export interface StoreUsage {
  /**
   * The memory that the store takes, in bytes. The quota limits both the JavaScript heap and all
   * memory; this and `quotaBytes` describe whichever is closer to its limit.
   */
  readonly usedBytes: number;
  /** The most that the store may take, in bytes. On a leader, the smallest quota of any member. */
  readonly quotaBytes: number;
  /** `scarce` from 80% of the quota. A `full` store rejects writes that would make it larger. */
  readonly level: "ample" | "scarce" | "full";
  /** An alarm that an operator has raised. `NOSPACE` rejects puts, and `CORRUPT` all writes. */
  readonly alarm?: "NOSPACE" | "CORRUPT";
  /** The free bytes on the data directory's disk. Absent without a recent reading. */
  readonly diskFreeBytes?: number;
}
