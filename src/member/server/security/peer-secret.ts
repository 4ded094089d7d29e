import { createHmac, timingSafeEqual } from "node:crypto";
import type { NodeId } from "../../../base/ids.ts";
import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { PeerProof, Proven } from "../../node/members/peer-proof.ts";

const proofKey = "x-d-engine-proof";

/**
 * Proves that a node knows the cluster secret without sending it. The proof is an HMAC-SHA256 of
 * the node's identity. An eavesdropper can replay it, so use TLS on untrusted networks.
 *
 * A certificate alone does not prove membership, because a company's authority usually signs
 * clients too. The proof does not cover the cluster id, which a joining node cannot know yet.
 */
export class PeerSecret implements PeerProof {
  readonly #secret: string;

  constructor(secret: string) {
    this.#secret = secret;
  }

  sign(headers: CallHeaders, who: Proven): CallHeaders {
    return { ...headers, [proofKey]: this.#proofOf(who).toString("base64url") };
  }

  refuse(headers: ReceivedHeaders, who: Proven): string | undefined {
    const shown = headers.get(proofKey)[0];
    if (shown === undefined) {
      return `a peer claiming to be node ${who.nodeId} sent no proof of the cluster secret; set the same cluster_secret on it as on the other members`;
    }
    const proof = Buffer.from(String(shown), "base64url");
    const expected = this.#proofOf(who);
    if (proof.length === expected.length && timingSafeEqual(proof, expected)) return undefined;
    return `node ${who.nodeId} has a different cluster_secret; set the same value on all members`;
  }

  #proofOf({ nodeId, instanceId }: Proven): Buffer {
    return createHmac("sha256", this.#secret)
      .update(`d-engine peer\n${nodeId}\n${instanceId}`)
      .digest();
  }
}

/**
 * The check of a node that has no secret: it refuses peers that have one. They refuse its responses
 * anyway, but it would hear one append on each of their attempts, and appear to follow a leader.
 */
export function withoutSecret(self: NodeId): PeerProof {
  return {
    sign: (headers) => headers,
    refuse: (headers, who) =>
      headers.get(proofKey)[0] === undefined
        ? undefined
        : `node ${self} has no cluster_secret, but node ${who.nodeId} has one; set the same value on all members`,
  };
}
