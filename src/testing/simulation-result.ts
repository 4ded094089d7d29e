import type { FaultCounts } from "./faults/faults.ts";

/** Statistics of a successful simulation. */
export interface SimulationResult {
  /** The seed that reproduces this run. */
  readonly seed: number;
  /** A hash of all events, as 16 hexadecimal digits. Identical runs have identical hashes. */
  readonly hash: string;
  /** The number of simulated events. */
  readonly events: number;
  /** The virtual time that elapsed, in milliseconds. */
  readonly virtualMs: number;
  /** The number of faults injected, by class. Check it if your test relies on certain faults. */
  readonly faults: FaultCounts;
  /** Counts of network messages, both between nodes and for client calls. */
  readonly messages: {
    readonly sent: number;
    readonly lost: number;
    readonly cut: number;
    readonly duplicated: number;
  };
}
