import { type JournalEntry, parseEntryKey } from "../../store/journal-entry.ts";
import { type Call, refused } from "./call.ts";

/** The path of one run under `checkReplay`, which it compares with that of the run before. */
export class ReplayCheck {
  readonly #names = new Set<string>();
  #outcomes = 0;
  readonly #before: { readonly names: Set<string>; readonly outcomes: number } | undefined;

  constructor(before: ReplayCheck | undefined) {
    this.#before = before && { names: before.#names, outcomes: before.#outcomes };
  }

  onDelivered(): void {
    this.#outcomes += 1;
  }

  /** Returns an error if the run before got as far without making this call. */
  checkCall({ name, entry }: Call): Error | undefined {
    const before = this.#before;
    this.#names.add(name);
    if (before === undefined || this.#outcomes > before.outcomes) return undefined;
    // The run before may have been abandoned during other work.
    if (before.names.has(name) || entry.lagMs !== undefined) return undefined;
    return otherPath(`it reached ${JSON.stringify(name)}, which it had not before`);
  }

  /** Returns an error if a handler that has ended has left out a call. */
  checkEnd(missing: ReadonlyMap<string, JournalEntry>): Error | undefined {
    // A branch that has lost a race may still be busy with other work.
    const skipped = [...missing].find(([, one]) => one.lagMs === undefined || !one.isConcurrent);
    return skipped && skippedCall(skipped[0]);
  }
}

export function skippedCall(key: string): Error {
  return otherPath(`it did not reach ${JSON.stringify(parseEntryKey(key).name)} again`);
}

function otherPath(how: string): Error {
  const advice = "move reads, the time and random numbers into steps";
  return refused(
    `checkReplay: the handler took another path when it started again: ${how}; ${advice}`,
  );
}
