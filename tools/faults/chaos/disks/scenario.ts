/** What the machine must have for a scenario, beside Node.js. */
export type Need = "strace" | "mount";

/** One thing that goes wrong with a disk, or with whatever else a node waits for. */
export interface DiskScenario {
  /** Its number in the list of faults. */
  readonly number: number;
  readonly name: string;
  readonly needs: readonly Need[];
  /** Short enough for `npm test`. */
  readonly quick: boolean;
  /** Resolves to what was seen, in few words; rejects when it is not what was promised. */
  run(): Promise<string>;
}

/** Rejects with `message` unless `condition` holds. */
export function demand(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Error(message());
}
