import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";

/** Troubleshooting hints, keyed by OpenSSL or Node.js error code. */
const advice: readonly (readonly [RegExp, string])[] = [
  [/WRONG_VERSION_NUMBER|HTTP_REQUEST/, "the peer uses plaintext; enable TLS on it"],
  [/PEER_DID_NOT_RETURN_A_CERTIFICATE/, "tls.client_auth requires a client certificate"],
  [/INVALID_PURPOSE/, "the peer's certificate needs the extended key usage clientAuth"],
  [/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/, "renew the peer's certificate, or check the clocks"],
  [/SELF_SIGNED|UNABLE_TO_|SIGNATURE/, "the peer's certificate is not signed by tls.ca"],
  [/ALERT.*(UNKNOWN_CA|CERTIFICATE)/, "the peer does not trust this node's certificate"],
  [/NO_APPLICATION_PROTOCOL/, "the peer does not offer HTTP/2"],
  [/ECONNRESET/, "the peer hung up; it may not trust this node's certificate"],
];

/**
 * Explains why an inbound TLS handshake failed. Returns `undefined` if the peer sent nothing, as
 * with a load balancer's TCP health check.
 */
export function tlsFailureOf(
  error: NodeJS.ErrnoException,
  socket: TLSSocket,
): { readonly peer: string; readonly reason: string } | undefined {
  // The TLS socket may be closed by now, but the TCP socket under it remembers its peer.
  const plain = (socket as { _parent?: Socket })._parent ?? socket;
  // Node.js rejects a client certificate by closing the socket, which would look like a hang-up.
  const code = String(socket.authorizationError ?? error.code ?? error.name);
  if (/ECONNRESET|TIMEOUT/.test(code) && plain.bytesRead === 0) return undefined;
  const hint = advice.find(([pattern]) => pattern.test(code))?.[1];
  const reason = hint === undefined ? code : `${code} (${hint})`;
  return { peer: `${plain.remoteAddress}:${plain.remotePort}`, reason };
}
