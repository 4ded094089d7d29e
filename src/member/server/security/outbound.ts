import { dialer } from "../wire/dial.ts";
import { handshakeProblem, loggingHandshakes } from "./handshake-log.ts";
import type { NodeSecurity } from "./node-security.ts";

/** Returns the dialer and cluster secret for connections to other nodes. */
export function outboundOptions(security: NodeSecurity) {
  const { secret, handshakeWarnings } = security;
  const dial = dialer(security);
  if (security.tlsFor() === undefined) return { dial, secret };
  return { dial: loggingHandshakes(dial, handshakeWarnings), secret, handshakeProblem };
}

/** Returns the connect function and cluster secret for a node that is not a member yet. */
export function joinTransport(security: NodeSecurity) {
  const { dial, secret } = outboundOptions(security);
  return { connect: (address: string) => dial(address, { kind: "join" }), secret };
}
