import type { Member } from "../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import type { GivenAddress } from "./member-search.ts";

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
