import { isEngineError } from "d-engine/client";

/** A capability that a scenario needs besides Node.js. */
export type Need = "strace" | "mount";

/** Each group is part of its tests' titles. */
export type DiskGroup =
  "io-errors" | "disk-full" | "disk-drained" | "slow-disks" | "refused-starts" | "blocked-nodes";

/** A fault in a disk or another resource that a node waits for. */
export interface DiskScenario {
  readonly group: DiskGroup;
  readonly name: string;
  readonly needs: readonly Need[];
  /** Resolves with a short summary, or rejects if a guarantee was broken. */
  run(): Promise<string>;
}

/** Resolves with false if the action is refused with `DISK_FULL`. */
export async function works(action: () => Promise<unknown>): Promise<boolean> {
  try {
    await action();
    return true;
  } catch (error) {
    if (isEngineError(error, "DISK_FULL")) return false;
    throw error;
  }
}

/** Throws `message` unless `condition` holds. */
export function demand(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Error(message());
}
