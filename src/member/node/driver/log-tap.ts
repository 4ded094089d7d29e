import type { LogIndex } from "../../../base/ids.ts";

/** Asks a node to keep the entries after `index`, as long as the log stays within `bytesMax`. */
export interface LogHold {
  readonly index: LogIndex;
  readonly bytesMax: number;
}

/** A reader that follows the applied log with `Driver.readLog`, as continuous backup does. */
export interface LogTap {
  /** Called before a purge, from the node's first tick on (rule: log-retention). */
  hold(): LogHold | undefined;
  /**
   * Asks the reader to catch up now, because an operator waits for a purge. Returns whether it is
   * still behind. If not, waiting will not move its hold. Called repeatedly, and must not block.
   */
  hurry?(): boolean;
  /** Called right after the first entry of a term has been applied. */
  termBegan?(term: number): void;
  /** Called after each slice of applied entries. Must not throw or block. */
  applied(): void;
  /** Called when the node has stopped serving. The log stays readable until this resolves. */
  closing(): Promise<void>;
}
