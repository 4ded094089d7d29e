import { decodeAppendEntriesResponse } from "@d-engine/codec";
import {
  type AppendEntries,
  type AppendEntriesResponse,
  assertNever,
  type InstallSnapshot,
  LOG_ORIGIN,
  type Message,
  type NodeId,
  type PreVote,
  type ReadIndex,
  type RequestVote,
  type TimeoutNow,
} from "@d-engine/core";
import type { PeerAdmission } from "@d-engine/node";
import type { ReceivedHeaders } from "@d-engine/rpc";
import type { Dial } from "../wire/dial.js";
import type { AppendEncoder } from "./append-encoder.js";
import { HeartbeatChannel } from "./heartbeat-channel.js";
import {
  decodePreVoteResponse,
  decodeReadIndexResponse,
  decodeRequestVoteResponse,
  encodePreVote,
  encodeReadIndex,
  encodeRequestVote,
  encodeTimeoutNow,
} from "./peer-codec.js";
import { PeerConnection } from "./peer-connection.js";
import { PEER_PATHS } from "./peer-methods.js";
import { SnapshotCalls } from "./snapshot-calls.js";
import { decodeSnapshotResponse } from "./snapshot-codec.js";

/** What a node begins; everything else is an answer, and goes back on the way that the question came. */
export type Question =
  | AppendEntries
  | InstallSnapshot
  | PreVote
  | ReadIndex
  | RequestVote
  | TimeoutNow;

/** Told of everything that comes back from peers. */
export interface PeerLinkListener {
  answered(peer: NodeId, answer: Message): void;
  /** It sent an answer that cannot be read. */
  garbled(peer: NodeId, error: unknown): void;
  /** It has answered, and is the member that was meant. */
  present(peer: NodeId): void;
  /**
   * What was sent may be lost. Called once for each connection that ends. `wasGreeted`: whether the peer had
   * answered on it.
   */
  lost(peer: NodeId, reason: string, wasGreeted: boolean): void;
  /** It did not let this node in. */
  refused(peer: NodeId, trailers: ReceivedHeaders): void;
  /** A message with a part of a snapshot may be lost. */
  installFailed(peer: NodeId, reason: string): void;
}

export interface PeerLinkOptions {
  readonly dial: Dial;
  readonly admission: PeerAdmission;
  readonly listener: PeerLinkListener;
  /** Shared by all links of a node. */
  readonly appends: AppendEncoder;
  readonly nowMs: () => number;
  readonly random: () => number;
  /** The bound for unary calls and for silence; the node's election timeout fits. */
  readonly electionTimeoutMs: number;
  /** Most bytes queued for one peer. */
  readonly peerQueueBytesMax: number;
  /** Deadline of one message with chunks of a snapshot, its installation included. */
  readonly snapshotCallTimeoutMs: number;
  readonly setTimer: (delayMs: number, run: () => void) => { cancel(): void };
}

const silenceMsMin = 500;

/** What leads to one peer: encodes what it is asked, and decodes what it answers. */
export class PeerLink {
  readonly #peer: NodeId;
  readonly #self: NodeId;
  readonly #listener: PeerLinkListener;
  readonly #connection: PeerConnection;
  readonly #pulse: HeartbeatChannel;
  readonly #snapshots: SnapshotCalls;
  readonly #appends: AppendEncoder;

  constructor(peer: NodeId, address: string, options: PeerLinkOptions) {
    const { dial, admission, listener, electionTimeoutMs, setTimer } = options;
    this.#peer = peer;
    this.#self = admission.identity.nodeId;
    this.#listener = listener;
    this.#appends = options.appends;
    const way = {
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
      ...way,
      dial: () => dial(address, { kind: "consensus", silenceMs }),
      onAppendResponse: (bytes) => this.#answered(bytes, this.#decodeAppendResponse),
      onReadIndexResponse: (bytes) => this.#answered(bytes, decodeReadIndexResponse),
      onLost: (reason, wasGreeted) => listener.lost(peer, reason, wasGreeted),
      onRefused: (trailers) => listener.refused(peer, trailers),
      nowMs: options.nowMs,
      random: options.random,
      queueBytesMax: options.peerQueueBytesMax,
      silenceMs,
      callTimeoutMs: electionTimeoutMs,
    });
    this.#pulse = new HeartbeatChannel({
      ...way,
      dial: () => dial(address, { kind: "pulse" }),
      onAnswer: (bytes) => this.#answered(bytes, this.#decodePulse),
      timeoutMs: electionTimeoutMs,
    });
    this.#snapshots = new SnapshotCalls({
      ...way,
      dial: () => dial(address, { kind: "sendSnapshots" }),
      onAnswer: (bytes, { label }) =>
        this.#answered(bytes, (answer) => decodeSnapshotResponse(answer, label.lastIncluded)),
      onFailed: (reason) => listener.installFailed(peer, reason),
      callTimeoutMs: options.snapshotCallTimeoutMs,
      answerTimeoutMs: Math.max(1000, 2 * electionTimeoutMs),
      setTimer,
    });
  }

  /** Whether the peer has answered on the connection that there is. */
  get isGreeted(): boolean {
    return this.#connection.isGreeted;
  }

  /** False when the message was dropped. */
  send(message: Question): boolean {
    switch (message.kind) {
      case "appendEntries":
        if (message.entries.length === 0 && this.#connection.isHeldUp) this.#pulse.beat(message);
        return this.#connection.append(this.#appends.encode(message));
      case "installSnapshot":
        return this.#snapshots.install(message);
      case "readIndex":
        this.#connection.askReadIndex(encodeReadIndex(this.#self, message));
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
        // Its effect is an election; the answer says nothing.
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

  /** Connects, unless it has or its pause lasts, so that whatever comes finds a way. */
  prepare(): void {
    this.#connection.prepare();
  }

  /** Connects anew, so that the peer looks at this node again. */
  renew(): void {
    this.#connection.renew();
  }

  close(): void {
    this.#connection.close();
    this.#pulse.close();
    this.#snapshots.close();
  }

  #call(path: string, request: Uint8Array, decode: (bytes: Uint8Array) => Message): boolean {
    this.#connection.call(path, request, (bytes) => this.#answered(bytes, decode));
    return true;
  }

  #answered(bytes: Uint8Array, decode: (bytes: Uint8Array) => Message): void {
    let answer: Message;
    try {
      answer = decode(bytes);
    } catch (error) {
      this.#listener.garbled(this.#peer, error);
      return;
    }
    this.#listener.answered(this.#peer, answer);
  }

  /** An answer at the beginning of the log says nothing of where it ends. */
  readonly #decodePulse = (bytes: Uint8Array): AppendEntriesResponse => {
    const response = this.#decodeAppendResponse(bytes);
    const { result } = response;
    const isOwn = result.kind === "success" && result.lastMatch.index === LOG_ORIGIN.index;
    return isOwn ? { ...response, isPulse: true } : response;
  };

  readonly #decodeAppendResponse = (bytes: Uint8Array): AppendEntriesResponse => {
    const { nodeId, response } = decodeAppendEntriesResponse(bytes);
    if (nodeId === this.#peer) return response;
    throw new RangeError(`answer of node ${nodeId} on the way of ${this.#peer}`);
  };
}
