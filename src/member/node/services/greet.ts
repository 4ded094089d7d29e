import { EngineError } from "../../../base/errors.ts";
import { peer } from "../../../wire/proto/index.ts";
import type { ClusterBootstrap } from "../members/cluster-bootstrap.ts";
import { encodeGreeting, introductionOf } from "../members/introduction.ts";
import type { PeerProof, Proven } from "../members/peer-proof.ts";
import { decodeRequest } from "../streams/decode-request.ts";
import type { ServeUnary } from "../streams/served-call.ts";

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
