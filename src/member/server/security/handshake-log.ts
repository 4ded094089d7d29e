import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { CallEnd } from "../../../wire/rpc/call-types.ts";
import { connectFailure } from "../../../wire/rpc/client/tls-failure.ts";
import type { PeerWarnings } from "../../node/members/peer-warnings.ts";
import type { Dial } from "../wire/dial.ts";

/** Matches errors that occur before the handshake, when the member is down or unreachable. */
const unreachable = /^(?:connect|getaddrinfo) |ECONNREFUSED|no answer in time/;
/**
 * Matches a connection closed by the peer. With TLS 1.3, that is all a client learns when the
 * server rejects its certificate.
 */
const closedByPeer = /closed|ECONNRESET|EPIPE|disconnected|hang up|Failed to connect/;

/** Wraps a TLS dialer to log why handshakes with other nodes fail. */
export function loggingHandshakes(dial: Dial, warnings: PeerWarnings): Dial {
  return (address, purpose) => {
    const channel = dial(address, purpose);
    const report = (end: CallEnd): void => {
      const problem = handshakeProblem(end);
      if (problem === undefined) return;
      warnings.warn(address, `TLS handshake with ${address} failed: ${problem}`);
    };
    return {
      get bytesReceived() {
        return channel.bytesReceived;
      },
      ask: (start, request, done) =>
        channel.ask(start, request, (response) => {
          if (!(response instanceof Uint8Array)) report(response);
          done(response);
        }),
      open: (start, listener) => {
        const greeted: typeof start.greeted = (headers) => {
          warnings.clear(address);
          start.greeted?.(headers);
        };
        const ended = (end: CallEnd): void => {
          report(end);
          listener.ended(end);
        };
        return channel.open(
          { ...start, greeted },
          { received: listener.received.bind(listener), ended },
        );
      },
      close: () => channel.close(),
    };
  };
}

/** Explains a call over TLS that ended because its handshake failed. Otherwise `undefined`. */
export function handshakeProblem({ code, details }: CallEnd): string | undefined {
  const reason = code === CALL_STATUS.UNAVAILABLE ? connectFailure(details) : "";
  if (reason === "" || unreachable.test(reason)) return undefined;
  return closedByPeer.test(reason)
    ? "the node closed the connection; it may have rejected this node's certificate, or not use TLS (see its log)"
    : `${reason}; check tls_cert and tls_ca on both nodes`;
}
