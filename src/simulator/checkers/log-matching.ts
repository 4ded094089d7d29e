import { payloadHash } from "./mirror-log.ts";
import type { Checker } from "./witness.ts";

/**
 * Log matching: logs with the same term at an index are identical up to that index (§5.3). It
 * follows by induction if each (index, term) always has the same payload and previous term.
 */
export function logMatching(): Checker {
  const known = new Map<string, { readonly hash: number; readonly previousTerm: number }>();
  return {
    rule: "I3",
    writing(mirror, write) {
      const first = write.entries[0];
      if (first === undefined) return undefined;
      const { reset } = write;
      const followsReset = reset !== undefined && first.index === reset.index + 1;
      const before = followsReset ? reset.term : mirror.written.termAt(first.index - 1);
      if (before === undefined) {
        return `writes entry ${first.index}, but its log ends at ${mirror.written.lastIndex}`;
      }
      let previousTerm: number = before;
      for (const entry of write.entries) {
        const hash = payloadHash(entry);
        const name = `${entry.index}/${entry.term}`;
        const other = known.get(name);
        if (other === undefined) known.set(name, { hash, previousTerm });
        else if (other.hash !== hash) return `entry ${name} has two different payloads`;
        else if (other.previousTerm !== previousTerm) {
          return `entry ${name} follows term ${previousTerm} here, but term ${other.previousTerm} in another log`;
        }
        if (entry.term < previousTerm) return `the term decreases at entry ${name}`;
        previousTerm = entry.term;
      }
      return undefined;
    },
  };
}
