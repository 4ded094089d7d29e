import { createHmac, timingSafeEqual } from "node:crypto";
import type { PeerProof, Proven } from "@d-engine/node";
import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";

const proofKey = "x-d-engine-proof";

/**
 * Shows that a node knows what all members know. The secret itself is never sent: a proof is an
 * HMAC-SHA256 of who shows it. Who can read the wire can repeat it, which is what TLS is for.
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
      return `whoever calls itself node ${who.nodeId} shows no proof of the cluster's secret; set cluster_secret there as on the other members`;
    }
    const proof = Buffer.from(String(shown), "base64url");
    const expected = this.#proofOf(who);
    if (proof.length === expected.length && timingSafeEqual(proof, expected)) return undefined;
    return `node ${who.nodeId} has another cluster_secret; set the same on all members`;
  }

  #proofOf({ nodeId, instanceId }: Proven): Buffer {
    return createHmac("sha256", this.#secret)
      .update(`d-engine peer\n${nodeId}\n${instanceId}`)
      .digest();
  }
}
