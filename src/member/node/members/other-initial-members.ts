import type { Member, NodeIdentity } from "@d-engine/core";
import type { GivenAddress } from "./member-search.js";

/**
 * Returns the other initial members. Addresses from the current settings override those stored in
 * the data directory, since members may move before the first entry is written.
 */
export function otherInitialMembers(
  { nodeId, bootstrap }: NodeIdentity,
  addresses: readonly GivenAddress[] = [],
): readonly Member[] {
  const others = bootstrap.members.filter(({ id }) => id !== nodeId);
  return others.map((member) => {
    const { address = member.address } = addresses.find(({ id }) => id === member.id) ?? {};
    return { ...member, address };
  });
}
