/** The behavior of every link in the absence of faults. */
export interface NetworkProfile {
  /** The base one-way delay. */
  readonly latencyMs: number;
  /** The mean random delay added to `latencyMs`. */
  readonly jitterMs: number;
  /** Whether a message may overtake another on the same link. */
  readonly reorder: boolean;
}

/** The current network fault rates, which change during a run. */
export interface NetworkFaults {
  lossRate: number;
  duplicateRate: number;
  /** The probability that a message arrives very late, possibly after a restart. */
  strayRate: number;
  /** The probability that a snapshot message has one corrupted chunk. */
  damageRate: number;
}

/** Network statistics for coverage reporting. */
export interface NetworkCounters {
  sent: number;
  lost: number;
  cut: number;
  duplicated: number;
  strayed: number;
  /** Messages dropped because the handshake refused their sender. */
  refused: number;
  /** Messages sent to an address that another node had taken over. */
  misdirected: number;
}

export const NO_FAULTS: NetworkFaults = Object.freeze({
  lossRate: 0,
  duplicateRate: 0,
  strayRate: 0,
  damageRate: 0,
});
