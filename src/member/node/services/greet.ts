import { EngineError } from "@d-engine/core";
import { peer } from "@d-engine/proto";
import type { ClusterBootstrap } from "../members/cluster-bootstrap.js";
import { encodeGreeting, introductionOf } from "../members/introduction.js";
import type { PeerProof, Proven } from "../members/peer-proof.js";
import { decodeRequest } from "../streams/decode-request.js";
import type { ServeUnary } from "../streams/served-call.js";

/** Serves the bootstrap handshake, which reports what this node knows about the calling node. */
export function greet(
  founding: Pick<ClusterBootstrap, "greeted">,
  self: Proven,
  secret: PeerProof | undefined,
): ServeUnary {
  return (bytes, call) => {
    const from = introductionOf(decodeRequest(peer.GreetRequestSchema, bytes).from);
    if (from === undefined) {
      throw new EngineError("INVALID_REQUEST", "handshake request has no sender identity");
    }
    const unproved = secret?.refuse(call.headers, from);
    if (unproved !== undefined) throw new EngineError("PERMISSION_DENIED", unproved);
    call.greet(secret?.sign({}, self));
    return { body: encodeGreeting(founding.greeted(from)) };
  };
}
