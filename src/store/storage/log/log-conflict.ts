import { dataCorruption, FileDamage } from "../storage-errors.ts";

/**
 * Intact data that contradicts other intact data, as when two processes wrote to one directory.
 * Either version may hold acknowledged writes, so no repair can guarantee to keep them all.
 */
export class LogConflict extends FileDamage {}

/** Returns the error for a conflict in the batch at `offset`. */
export function logConflict(path: string, offset: number, what: string): LogConflict {
  const damage = dataCorruption(path, offset, what);
  return new LogConflict(damage, damage.message);
}
