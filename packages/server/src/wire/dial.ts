import { assertNever } from "@d-engine/core";
import type { CallChannel } from "@d-engine/rpc";
import { Http2Calls, type Http2CallsOptions, type TlsContext } from "@d-engine/rpc/http2";
import { PEER_ANSWER_BYTES_MAX } from "./message-sizes.js";

/** What a node connects to another for. */
export type DialPurpose =
  /** Appends, votes and questions. `silenceMs`: how soon a silent peer is asked for a sign of life. */
  | { readonly kind: "consensus"; readonly silenceMs: number }
  /** Heartbeats that overtake what the connection for consensus is busy with. */
  | { readonly kind: "pulse" }
  /** Sends snapshots to a member that lacks what is in them. */
  | { readonly kind: "sendSnapshots" }
  /** Asks the leader for its newest snapshot. */
  | { readonly kind: "pullSnapshot" }
  /** Asks to be taken in. */
  | { readonly kind: "join" };

/** Opens a connection to the node at `host:port`, at its first call. */
export type Dial = (address: string, purpose: DialPurpose) => CallChannel;

/** For connections that begin now. */
export interface DialSecurity {
  /** `undefined`: plaintext. */
  tlsFor(): TlsContext | undefined;
}

/** Returns the function that connects to other nodes, in plaintext unless `security` has TLS. */
export function dialer(security?: DialSecurity): Dial {
  return (address, purpose) => {
    const place = { address, tls: security?.tlsFor() };
    return new Http2Calls({ authority: address, place: () => place, ...boundsFor(purpose) });
  };
}

/** A dial whose channels are closed from the start, for a node that must not contact its peers. */
export function dialNowhere(dial: Dial): Dial {
  return (address, purpose) => {
    const channel = dial(address, purpose);
    channel.close();
    return channel;
  };
}

/** Whoever waits gives up long before. */
const attemptMs = 20_000;
/** As the library has it for answers that are small. */
const smallAnswerBytesMax = 4 * 1024 * 1024;

function boundsFor(purpose: DialPurpose): Omit<Http2CallsOptions, "authority" | "place"> {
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
        // Nobody misses an answer on a connection that is kept for later: it is asked for a sign. That
        // waits behind what is being sent, so whoever has the connection judges how long it may take.
        keepaliveMs: purpose.silenceMs,
        keepaliveTimeoutMs: signTimeoutMs,
      };
    case "pulse":
      return { ...attempts, ...transfer, answerBytesMax: smallAnswerBytesMax, idleMs: pulseIdleMs };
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
/** An open connection that nobody uses would be asked for signs of life for ever. */
const snapshotIdleMs = 30_000;
const pulseIdleMs = 30_000;
/** For a sign of life that stands behind a large entry. */
const signTimeoutMs = 60_000;
