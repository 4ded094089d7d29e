import { assertNever } from "../../../base/invariant.ts";
import type { CallChannel } from "../../../wire/rpc/call-types.ts";
import type { TlsContext } from "../../../wire/rpc/client/client-tls.ts";
import { Http2Calls, type Http2CallsOptions } from "../../../wire/rpc/client/http2-calls.ts";
import { PEER_ANSWER_BYTES_MAX } from "./message-sizes.ts";

/** The purpose of a connection to another node, which determines its limits. */
export type DialPurpose =
  /** Appends, votes and ReadIndex requests. A silent peer is pinged after `silenceMs`. */
  | { readonly kind: "consensus"; readonly silenceMs: number }
  /** Heartbeats that bypass a busy consensus connection. */
  | { readonly kind: "pulse" }
  /** Sends snapshots to a lagging member. */
  | { readonly kind: "sendSnapshots" }
  /** Downloads the leader's latest snapshot. */
  | { readonly kind: "pullSnapshot" }
  /** Requests to join a cluster. */
  | { readonly kind: "join" };

/** Creates a channel to the node at `host:port`. It connects on its first call. */
export type Dial = (address: string, purpose: DialPurpose) => CallChannel;

/** Supplies the TLS configuration for new connections. */
export interface DialSecurity {
  /** Returns `undefined` for plaintext. */
  tlsFor(): TlsContext | undefined;
}

/** Returns the function that connects to other nodes, in plaintext unless `security` has TLS. */
export function dialer(security?: DialSecurity): Dial {
  return (address, purpose) => {
    const place = { address, tls: security?.tlsFor() };
    return new Http2Calls({ authority: address, place: () => place, ...limitsFor(purpose) });
  };
}

/** Returns a dialer whose channels start out closed, for a node that must not contact its peers. */
export function dialNowhere(dial: Dial): Dial {
  return (address, purpose) => {
    const channel = dial(address, purpose);
    channel.close();
    return channel;
  };
}

/** Connect timeout. Callers normally give up long before this. */
const attemptMs = 20_000;
/** The gRPC library's default message limit, used for calls with small responses. */
const smallAnswerBytesMax = 4 * 1024 * 1024;

function limitsFor(purpose: DialPurpose): Omit<Http2CallsOptions, "authority" | "place"> {
  const attempts = { attemptMs, attemptMaxMs: attemptMs };
  const transfer = {
    keepaliveMs: transferKeepaliveMs,
    keepaliveTimeoutMs: 3 * transferKeepaliveMs,
  };
  switch (purpose.kind) {
    case "consensus":
      return {
        ...attempts,
        answerBytesMax: PEER_ANSWER_BYTES_MAX,
        // Ping idle connections, which have no pending responses that would reveal a failure. A
        // ping can queue behind other data, so the connection's owner applies the real timeout.
        keepaliveMs: purpose.silenceMs,
        keepaliveTimeoutMs: pingTimeoutMs,
      };
    case "pulse":
      return {
        ...attempts,
        ...transfer,
        answerBytesMax: smallAnswerBytesMax,
        idleMs: heartbeatIdleMs,
      };
    case "sendSnapshots":
      return {
        ...attempts,
        ...transfer,
        answerBytesMax: smallAnswerBytesMax,
        idleMs: snapshotIdleMs,
      };
    case "pullSnapshot":
      return { ...attempts, ...transfer, answerBytesMax: PEER_ANSWER_BYTES_MAX };
    case "join":
      return { ...attempts, ...transfer, answerBytesMax: smallAnswerBytesMax };
    default:
      return assertNever(purpose);
  }
}

const transferKeepaliveMs = 10_000;
/** Close unused connections, which would otherwise be pinged forever. */
const snapshotIdleMs = 30_000;
const heartbeatIdleMs = 30_000;
/** A generous ping timeout, because a keepalive ping may be queued behind a large entry. */
const pingTimeoutMs = 60_000;
