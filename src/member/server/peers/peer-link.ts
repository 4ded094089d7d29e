import { LOG_ORIGIN, type NodeId } from "../../../base/ids.ts";
import { assertNever } from "../../../base/invariant.ts";
import type {
  AppendEntries,
  AppendEntriesResponse,
  InstallSnapshot,
  Message,
  PreVote,
  ReadIndex,
  RequestVote,
  TimeoutNow,
} from "../../../raft/message.ts";
import { decodeAppendEntriesResponse } from "../../../wire/codec/append-entries-response.ts";
import type { CallEnd, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { PeerTraffic } from "../../node/members/monitoring.ts";
import type { PeerAdmission } from "../../node/members/peer-admission.ts";
import type { Dial } from "../wire/dial.ts";
import { PEER_PATHS } from "../wire/peer-methods.ts";
import type { AppendEncoder } from "./append-encoder.ts";
import { HeartbeatChannel } from "./heartbeat-channel.ts";
import {
  decodePreVoteResponse,
  decodeReadIndexResponse,
  decodeRequestVoteResponse,
  encodePreVote,
  encodeReadIndex,
  encodeRequestVote,
  encodeTimeoutNow,
} from "./peer-codec.ts";
import { PeerConnection } from "./peer-connection.ts";
import { chunkBytesOf, type PeerTrafficTable } from "./peer-traffic-table.ts";
import { SnapshotCalls } from "./snapshot-calls.ts";
import { decodeSnapshotResponse } from "./snapshot-codec.ts";

/** The messages that a node initiates. Responses return on the request's connection. */
export type PeerRequest =
  AppendEntries | InstallSnapshot | PreVote | ReadIndex | RequestVote | TimeoutNow;

/** Receives responses and connection events from peer links. */
export interface PeerLinkListener {
  answered(peer: NodeId, answer: Message): void;
  /** The peer sent a malformed response. */
  garbled(peer: NodeId, error: unknown): void;
  /** The peer responded and proved to be the expected member. */
  present(peer: NodeId): void;
  /** Called once per lost connection. `wasGreeted` says whether the handshake had completed. */
  lost(peer: NodeId, reason: string, wasGreeted: boolean, end?: CallEnd): void;
  /** The peer rejected this node. */
  refused(peer: NodeId, trailers: ReceivedHeaders): void;
  /** An InstallSnapshot message may have been lost. */
  installFailed(peer: NodeId, reason: string): void;
}

export interface PeerLinkOptions {
  readonly dial: Dial;
  readonly admission: PeerAdmission;
  readonly listener: PeerLinkListener;
  /** Shared by all links of a node. */
  readonly appends: AppendEncoder;
  readonly traffic: PeerTrafficTable;
  readonly nowMs: () => number;
  readonly random: () => number;
  /** The node's election timeout, used as the timeout for unary calls and silent connections. */
  readonly electionTimeoutMs: number;
  /** Maximum bytes queued per peer. */
  readonly peerQueueBytesMax: number;
  /** Timeout for one InstallSnapshot call, including the time to install the snapshot. */
  readonly snapshotCallTimeoutMs: number;
  readonly setTimer: (delayMs: number, run: () => void) => { cancel(): void };
}

const silenceMsMin = 500;

/** The outbound link to one peer. Encodes requests and decodes responses. */
export class PeerLink {
  readonly #peer: NodeId;
  readonly #self: NodeId;
  readonly #listener: PeerLinkListener;
  readonly #connection: PeerConnection;
  readonly #heartbeats: HeartbeatChannel;
  readonly #snapshots: SnapshotCalls;
  readonly #appends: AppendEncoder;
  readonly #traffic: PeerTraffic;

  constructor(peer: NodeId, address: string, options: PeerLinkOptions) {
    const { dial, admission, listener, electionTimeoutMs, setTimer } = options;
    this.#peer = peer;
    this.#self = admission.identity.nodeId;
    this.#listener = listener;
    this.#appends = options.appends;
    this.#traffic = options.traffic.of(peer);
    const identityChecks = {
      headers: () => admission.ownHeaders(peer),
      refuse: (headers: ReceivedHeaders): string | undefined => {
        const admitted = admission.admitAnswerer(headers, peer, address);
        if ("reason" in admitted) return admitted.reason;
        listener.present(peer);
        return undefined;
      },
    };
    const silenceMs = Math.max(silenceMsMin, electionTimeoutMs);
    this.#connection = new PeerConnection({
      ...identityChecks,
      dial: () => dial(address, { kind: "consensus", silenceMs }),
      onAppendResponse: (bytes) => this.#answered(bytes, this.#decodeAppendResponse),
      onReadIndexResponse: (bytes) => this.#answered(bytes, decodeReadIndexResponse),
      onLost: (reason, wasGreeted, end) => listener.lost(peer, reason, wasGreeted, end),
      onRefused: (trailers) => listener.refused(peer, trailers),
      nowMs: options.nowMs,
      random: options.random,
      queueBytesMax: options.peerQueueBytesMax,
      silenceMs,
      callTimeoutMs: electionTimeoutMs,
    });
    this.#heartbeats = new HeartbeatChannel({
      ...identityChecks,
      dial: () => dial(address, { kind: "pulse" }),
      onAnswer: (bytes) => this.#answered(bytes, this.#decodeHeartbeatResponse),
      timeoutMs: electionTimeoutMs,
    });
    this.#snapshots = new SnapshotCalls({
      ...identityChecks,
      dial: () => dial(address, { kind: "sendSnapshots" }),
      onAnswer: (bytes, { label }) =>
        this.#answered(bytes, (answer) => decodeSnapshotResponse(answer, label.lastIncluded)),
      onFailed: (reason) => listener.installFailed(peer, reason),
      callTimeoutMs: options.snapshotCallTimeoutMs,
      answerTimeoutMs: Math.max(1000, 2 * electionTimeoutMs),
      setTimer,
    });
  }

  /** Whether the handshake has completed on the current connection. */
  get isGreeted(): boolean {
    return this.#connection.isGreeted;
  }

  /** Returns false if the message was dropped. */
  send(message: PeerRequest): boolean {
    switch (message.kind) {
      case "appendEntries":
        if (message.entries.length === 0 && this.#connection.isStalled)
          this.#heartbeats.beat(message);
        return this.#append(message);
      case "installSnapshot":
        this.#traffic.sentBytes += chunkBytesOf(message);
        return this.#snapshots.install(message);
      case "readIndex":
        this.#connection.askReadIndex(this.#sent(encodeReadIndex(this.#self, message)));
        return true;
      case "requestVote": {
        const request = encodeRequestVote(this.#self, message);
        return this.#call(PEER_PATHS.requestVote, request, decodeRequestVoteResponse);
      }
      case "preVote": {
        const request = encodePreVote(this.#self, message);
        return this.#call(PEER_PATHS.preVote, request, decodePreVoteResponse);
      }
      case "timeoutNow":
        // The response is empty; the only effect is an election.
        this.#connection.call(
          PEER_PATHS.timeoutNow,
          encodeTimeoutNow(this.#self, message),
          () => undefined,
        );
        return true;
      default:
        return assertNever(message);
    }
  }

  /** See `CallChannel.probe`. */
  probe(done: (roundTripMs: number) => void): boolean {
    return this.#connection.probe(done);
  }

  /** Connects eagerly, unless already connected or backing off. */
  prepare(): void {
    this.#connection.prepare();
  }

  /** Reconnects to force a new handshake. */
  renew(): void {
    this.#connection.renew();
  }

  close(): void {
    this.#connection.close();
    this.#heartbeats.close();
    this.#snapshots.close();
  }

  #append(message: AppendEntries): boolean {
    const encoded = this.#appends.encode(message);
    const { prev, entries, leaderCommit } = message;
    // Compression would delay a commit, so it is only for a peer that is over two requests behind.
    const isCatchingUp = leaderCommit > prev.index + 2 * entries.length;
    const isSent = this.#connection.append(encoded, isCatchingUp);
    if (isSent) this.#traffic.sentBytes += encoded.length;
    return isSent;
  }

  #sent(request: Uint8Array): Uint8Array {
    this.#traffic.sentBytes += request.length;
    return request;
  }

  #call(path: string, request: Uint8Array, decode: (bytes: Uint8Array) => Message): boolean {
    this.#connection.call(path, this.#sent(request), (bytes) => this.#answered(bytes, decode));
    return true;
  }

  #answered(bytes: Uint8Array, decode: (bytes: Uint8Array) => Message): void {
    this.#traffic.receivedBytes += bytes.length;
    let answer: Message;
    try {
      answer = decode(bytes);
    } catch (error) {
      this.#listener.garbled(this.#peer, error);
      return;
    }
    this.#listener.answered(this.#peer, answer);
  }

  /**
   * Flags responses from the separate heartbeat connection, whose match index of 0 is meaningless.
   */
  readonly #decodeHeartbeatResponse = (bytes: Uint8Array): AppendEntriesResponse => {
    const response = this.#decodeAppendResponse(bytes);
    const { result } = response;
    const isOwn = result.kind === "success" && result.lastMatch.index === LOG_ORIGIN.index;
    return isOwn ? { ...response, isPulse: true } : response;
  };

  readonly #decodeAppendResponse = (bytes: Uint8Array): AppendEntriesResponse => {
    const { nodeId, response } = decodeAppendEntriesResponse(bytes);
    if (nodeId === this.#peer) return response;
    throw new RangeError(`response from node ${nodeId} on the link to node ${this.#peer}`);
  };
}
