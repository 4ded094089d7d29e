import { addressOf } from "../../member/node/services/cluster-view.ts";
import type { Member } from "../../raft/membership/configuration.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { isListedAsLearner } from "./learners.ts";
import { decodeProfile } from "./member-profile.ts";

/**
 * Lists the members from this node's applied configuration. A member that was not configured with
 * etcd's flags has no name of its own, and one port for clients and peers.
 */
export function membersOf({ setup }: EtcdNode, authority: string) {
  const { node, ownAddress, isSecure, profileOf } = setup;
  const self = node.identity.nodeId;
  const describe = ({ id, status }: Member, url: string) => {
    const text = profileOf?.(id);
    const isNewLearner =
      status !== "active" && id !== self && node.driver.reservations.instanceOf?.(id) === undefined;
    // etcd's tools recognize a member that has not started by its empty name. If members publish
    // profiles, it stays empty until the profile has arrived, because the client URLs are unknown.
    if (text === undefined && (isNewLearner || profileOf?.(self)))
      return { name: "", peerURLs: [url], clientURLs: [] };
    return decodeProfile(text ?? "") ?? { name: `node-${id}`, peerURLs: [url], clientURLs: [url] };
  };
  return node.driver.configuration.members.map((member) => {
    const address = addressOf(member, self, ownAddress(authority));
    return {
      ID: BigInt(member.id),
      ...describe(member, `${isSecure ? "https" : "http"}://${address}`),
      isLearner: isListedAsLearner(setup, member),
    };
  });
}
