import { addressOf } from "@d-engine/node";
import type { EtcdNode } from "../etcd-node.js";
import { isListedAsLearner } from "./learners.js";

/**
 * Lists the members from this node's applied configuration. Clients and peers use the same port.
 */
export function membersOf({ setup }: EtcdNode, authority: string) {
  const { node, ownAddress, isSecure } = setup;
  const scheme = isSecure ? "https" : "http";
  return node.driver.configuration.members.map((member) => {
    const urls = [`${scheme}://${addressOf(member, node.identity.nodeId, ownAddress(authority))}`];
    return {
      ID: BigInt(member.id),
      name: `node-${member.id}`,
      peerURLs: urls,
      clientURLs: urls,
      isLearner: isListedAsLearner(setup, member),
    };
  });
}
