import type { Checker } from "./witness.ts";

/**
 * Leader completeness: every later leader has all committed entries (§5.4.3). Also checks that
 * snapshots contain only committed entries.
 */
export function leaderCompleteness(): Checker {
  /** For each committed index: the entry's term, and the term in which it was committed. */
  const committed: { readonly term: number; readonly committedIn: number }[] = [];
  return {
    rule: "I4",
    snapshot(_mirror, { index, term }) {
      const found = committed[index - 1]?.term;
      if (found === term) return undefined;
      return `has a snapshot up to ${index} of term ${term}, but the committed term there is ${found ?? "nothing"}`;
    },
    stepped(mirror, status, before) {
      for (let index = committed.length + 1; index <= status.commitIndex; index += 1) {
        const term = mirror.written.termAt(index);
        if (term === undefined || index <= mirror.written.base.index) {
          return `commits entry ${index}, which is not in its log`;
        }
        committed.push({ term, committedIn: status.term });
      }
      const elected = status.role === "leader" && before?.role !== "leader";
      if (!elected) return undefined;
      for (let index = committed.length; index >= 1; index -= 1) {
        const { term, committedIn } = committed[index - 1]!;
        if (committedIn >= status.term) continue;
        const held = mirror.written.termAt(index);
        // By log matching, earlier entries agree too.
        if (mirror.written.holds(index, term)) return undefined;
        const found = held === undefined ? "nothing" : `term ${held}`;
        return `leads term ${status.term} with ${found} at index ${index}, but term ${term} was committed there`;
      }
      return undefined;
    },
  };
}
