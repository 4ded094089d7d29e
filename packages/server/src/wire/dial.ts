import {
  type CallChannel,
  channelSecurity,
  GrpcCalls,
  Http2Calls,
  type Http2CallsOptions,
  type TlsContext,
} from "@d-engine/client";
import { assertNever } from "@d-engine/core";
import type { ChannelOptions } from "@grpc/grpc-js";
import { PEER_ANSWER_BYTES_MAX } from "./message-sizes.js";
import { PORT_DEFAULTS, type PortSettings } from "./port-settings.js";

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

/**
 * How a node reaches others over gRPC; in plaintext where nothing else is asked for.
 * `framing`: who reads and writes the frames, our own code or the gRPC library.
 */
export function dialer(
  security?: DialSecurity,
  framing: PortSettings["grpcFraming"] = PORT_DEFAULTS.grpcFraming,
): Dial {
  return framing === "own"
    ? (address, purpose) => {
        const tls = security?.tlsFor();
        const place = { address, tls };
        return new Http2Calls({ authority: address, place: () => place, ...boundsFor(purpose) });
      }
    : (address, purpose) => {
        const way = channelSecurity(security?.tlsFor(), address);
        return new GrpcCalls(address, way, { ...always, ...optionsFor(purpose) });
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

const always: ChannelOptions = {
  // Whoever calls knows better than the library what may be repeated.
  "grpc.enable_retries": 0,
  // What is sent is in the log, or in a snapshot, and has to go out.
  "grpc.max_send_message_length": -1,
};

const transferKeepaliveMs = 10_000;
/** An open connection that nobody uses would be asked for signs of life for ever. */
const snapshotIdleMs = 30_000;
const pulseIdleMs = 30_000;
/** For a sign of life that stands behind a large entry. */
const signTimeoutMs = 60_000;
/** Unreachable peers are dialed anew before the library would try again by itself. */
const consensusBackoffMs = 1_000;

function optionsFor(purpose: DialPurpose): ChannelOptions {
  switch (purpose.kind) {
    case "consensus":
      return {
        "grpc.initial_reconnect_backoff_ms": consensusBackoffMs,
        "grpc.max_receive_message_length": PEER_ANSWER_BYTES_MAX,
        // Nobody misses an answer on a connection that is kept for later: it is asked for a sign. That
        // waits behind what is being sent, so whoever has the connection judges how long it may take.
        "grpc.keepalive_time_ms": purpose.silenceMs,
        "grpc.keepalive_timeout_ms": signTimeoutMs,
      };
    case "pulse":
      return { "grpc.client_idle_timeout_ms": pulseIdleMs };
    case "sendSnapshots":
      return { "grpc.client_idle_timeout_ms": snapshotIdleMs, ...keepalive(transferKeepaliveMs) };
    case "pullSnapshot":
      return {
        "grpc.max_receive_message_length": PEER_ANSWER_BYTES_MAX,
        ...keepalive(transferKeepaliveMs),
      };
    case "join":
      return {};
    default:
      return assertNever(purpose);
  }
}

function keepalive(ms: number): ChannelOptions {
  // The sign may stand behind much that is on its way.
  return { "grpc.keepalive_time_ms": ms, "grpc.keepalive_timeout_ms": 3 * ms };
}
