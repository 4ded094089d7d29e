import { voterSetsOf } from "../../raft/quorum/voter-sets.ts";
import { quorumsMeet } from "../../raft/testing/quorums-meet.ts";
import type { Checker } from "./witness.ts";

/**
 * Quorum overlap: a leader changes membership only after committing the previous change and an
 * entry of its own term, and only if old and new quorums intersect. By induction, any two quorums
 * that can act at the same time intersect.
 */
export function quorumOverlap(): Checker {
  return {
    rule: "I8",
    stepped(mirror, status, before) {
      if (status.role !== "leader" || before?.role !== "leader") return undefined;
      if (status.term !== before.term) return undefined;
      const { configuration: after } = status;
      const { configuration: old } = before;
      if (after.logId.index === old.logId.index) return undefined;
      if (old.logId.index > status.commitIndex) {
        return `changes membership at ${after.logId.index} before ${old.logId.index} is committed`;
      }
      if (mirror.written.termAt(status.commitIndex) !== status.term) {
        return `changes membership at ${after.logId.index} before committing an entry of its own term`;
      }
      if (quorumsMeet(voterSetsOf(old), voterSetsOf(after))) return undefined;
      return `changes from ${JSON.stringify(old)} to ${JSON.stringify(after)}, whose quorums do not intersect`;
    },
  };
}
