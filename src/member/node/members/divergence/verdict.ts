import type { NodeId } from "../../../../base/ids.ts";

/**
 * - `agreed`: no member is known to differ from this node.
 * - `upheld`: some differ, but a majority of the voters is on this node's side.
 * - `outvoted`: a majority agrees on something else.
 * - `undecided`: some differ, and neither side has a majority.
 */
export type Verdict = "agreed" | "upheld" | "outvoted" | "undecided";

export interface Comparison<Data> {
  readonly self: NodeId;
  /** The data of every member that has reported any, including this node. */
  readonly data: ReadonlyMap<NodeId, Data>;
  /** Not differing need not be transitive: a short log fits two logs that differ later. */
  readonly differ: (a: Data, b: Data) => boolean;
  readonly isQuorum: (members: readonly NodeId[]) => boolean;
}

/** Compares this node's data with that of the other members, and lists those that differ. */
export function judge<Data>({ self, data, differ, isQuorum }: Comparison<Data>): {
  readonly verdict: Verdict;
  readonly differing: readonly NodeId[];
} {
  const members = [...data.keys()];
  const differs = (a: NodeId, b: NodeId): boolean => differ(data.get(a)!, data.get(b)!);
  const beats = (winner: NodeId, loser: NodeId): boolean =>
    isQuorum(members.filter((id) => differs(id, loser) && !differs(id, winner)));
  const differing = members.filter((id) => differs(id, self));
  if (differing.length === 0) return { verdict: "agreed", differing };
  if (differing.some((id) => beats(id, self))) return { verdict: "outvoted", differing };
  return { verdict: differing.every((id) => beats(self, id)) ? "upheld" : "undecided", differing };
}
