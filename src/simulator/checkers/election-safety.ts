import type { Checker } from "./witness.ts";

/** Election safety: a term has at most one leader (§5.2). */
export function electionSafety(): Checker {
  const leaders = new Map<number, number>();
  return {
    rule: "I1",
    stepped(mirror, status) {
      if (status.role !== "leader") return undefined;
      const other = leaders.get(status.term);
      leaders.set(status.term, mirror.nodeId);
      if (other === undefined || other === mirror.nodeId) return undefined;
      return `leads term ${status.term}, but node ${other} already led it`;
    },
  };
}
