/** A capability that a scenario needs besides Node.js. */
export type Need = "strace" | "mount";

/** The group names that select scenarios on the command line. */
export type DiskGroup =
  | "io-errors"
  | "disk-full"
  | "slow-disks"
  | "refused-starts"
  | "blocked-nodes";

/** A fault in a disk or another resource that a node waits for. */
export interface DiskScenario {
  readonly group: DiskGroup;
  readonly name: string;
  readonly needs: readonly Need[];
  /** Whether the scenario is short enough for the test suite. */
  readonly quick: boolean;
  /** Resolves with a short summary, or rejects if a guarantee was broken. */
  run(): Promise<string>;
}

/** Throws `message` unless `condition` holds. */
export function demand(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Error(message());
}
