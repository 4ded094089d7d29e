import type { NodeMirror } from "./node-mirror.ts";
import { isQuorumOf } from "./roster.ts";
import type { Checker } from "./witness.ts";

/**
 * Durability: an entry that a leader commits is durable on a majority of the voters.
 *
 * Only an entry's first commit is checked. A stalled leader may see its acknowledgments long after
 * members have left and deleted their data.
 */
export function durability(mirrors: ReadonlyMap<number, NodeMirror>): Checker {
  /** The term of each committed entry, by index. */
  const committed = new Map<number, number>();
  return {
    rule: "I7",
    stepped(_mirror, status, before) {
      if (status.role !== "leader" || status.commitIndex <= (before?.commitIndex ?? 0)) {
        return undefined;
      }
      if (before?.role !== "leader" || before.term !== status.term) return undefined;
      const index = status.commitIndex;
      const log = mirrors.get(status.id)?.written;
      const term = log?.termAt(index);
      if (term !== undefined && committed.get(index) === term) return undefined;
      const holds = (id: number) =>
        term !== undefined && mirrors.get(id)?.survived(index, term) === true;
      // The commit may have triggered a membership change in the same step.
      if (isQuorumOf(before.configuration, holds) || isQuorumOf(status.configuration, holds)) {
        for (let at = before.commitIndex + 1; at <= index; at++) {
          const termThere = log?.termAt(at);
          if (termThere !== undefined) committed.set(at, termThere);
        }
        return undefined;
      }
      const where = [...mirrors.keys()].filter(holds).join(", ") || "no node";
      return `commits entry ${index} of term ${term} without a quorum; it is durable on: ${where}`;
    },
  };
}
