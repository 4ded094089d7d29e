import type { NodeId } from "../../../base/ids.ts";
import { assertNever } from "../../../base/invariant.ts";
import type { AppendEntriesResponse, Envelope, Message } from "../../../raft/message.ts";
import type { Transport, TransportListener } from "../../../raft/ports/transport.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { encodeAppendEntriesResponse } from "../../../wire/codec/append-entries-response.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { CallEnd, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { PeerIdentity } from "../../node/members/handshake.ts";
import { isSameAddress } from "../../node/members/member-place.ts";
import type { PeerTraffic } from "../../node/members/monitoring.ts";
import { PeerAdmission, type PeerAdmissionOptions } from "../../node/members/peer-admission.ts";
import { PeerLinks } from "../../node/members/peer-links.ts";
import { withoutSecret } from "../security/peer-secret.ts";
import type { Dial } from "../wire/dial.ts";
import { INSTALL_BYTES_MAX } from "../wire/message-sizes.ts";
import { AppendEncoder } from "./append-encoder.ts";
import { InboundStreams } from "./inbound-streams.ts";
import { PeerLink, type PeerLinkListener, type PeerLinkOptions } from "./peer-link.ts";
import { readIdTag } from "./peer-tags.ts";
import { chunkBytesOf, PeerTrafficTable } from "./peer-traffic-table.ts";
import { PendingAnswers } from "./pending-answers.ts";
import { snapshotTag } from "./snapshot-codec.ts";

export interface PeerTransportOptions extends Omit<PeerAdmissionOptions, "metrics"> {
  readonly dial: Dial;
  /** Explains a call that ended because its TLS handshake failed. @defaultValue no TLS */
  readonly handshakeProblem?: ((end: CallEnd) => string | undefined) | undefined;
  readonly nowMs: () => number;
  readonly random: () => number;
  /** The node's election timeout, used as the timeout for unary calls and silent connections. */
  readonly electionTimeoutMs: number;
  /** Maximum bytes queued per peer. */
  readonly peerQueueBytesMax: number;
  /** Timeout for one InstallSnapshot call, including the time to install the snapshot. */
  readonly snapshotCallTimeoutMs?: number;
  /** Maximum bytes of snapshot chunks delivered to the node at a time. */
  readonly installBytesMax?: number;
  /** @defaultValue system timers that do not keep the process alive */
  readonly setTimer?: PeerLinkOptions["setTimer"];
}

const snapshotCallTimeoutDefaultMs = 60_000;
/** How often to check the connections to all members, as long as messages keep arriving. */
const prepareEveryMs = 500;

export interface PeerTransportMetrics {
  messagesSent: number;
  messagesDropped: number;
  messagesReceived: number;
  malformedMessages: number;
  connectionsLost: number;
  peersRefused: number;
  snapshotCallsFailed: number;
}

/**
 * The gRPC `Transport` between processes. Appends use one stream per peer, most other messages use
 * unary calls, and responses return on the request's connection. Both ends verify each other's
 * identity before they accept a message.
 */
export class PeerTransport implements Transport {
  readonly admission: PeerAdmission;
  readonly inbound: InboundStreams;
  readonly pending = new PendingAnswers();
  readonly traffic = new PeerTrafficTable();
  readonly metrics: PeerTransportMetrics = {
    messagesSent: 0,
    messagesDropped: 0,
    messagesReceived: 0,
    malformedMessages: 0,
    connectionsLost: 0,
    peersRefused: 0,
    snapshotCallsFailed: 0,
  };
  /** Maximum bytes of snapshot chunks that one peer's call may hold in memory. */
  readonly installBytesMax: number;
  readonly #answers = new Slab();
  readonly #options: PeerTransportOptions;
  readonly #links: PeerLinks<PeerLink>;
  readonly #unreachable = new Set<NodeId>();
  /** The peers that refused this node's latest connection, each with a message. */
  readonly #refusals = new Map<NodeId, string>();
  #listener: TransportListener | undefined;
  /** The address at which a member last reached this node. */
  #calledAt = "";
  #preparedMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(options: PeerTransportOptions) {
    this.#options = options;
    const admission = new PeerAdmission({
      ...options,
      secret: options.secret ?? withoutSecret(options.identity.nodeId),
      metrics: this.metrics,
      reconnect: (peer) => this.reconnect(peer),
      relocate: (peer, address) => this.relocate(peer, address),
      onRemoved: (by) => this.#listener?.removed?.(by),
    });
    this.admission = admission;
    if (options.starts !== undefined) {
      options.starts.isConnected = (peer) => this.#links.connected(peer)?.isGreeted === true;
    }
    this.inbound = new InboundStreams(options.peerQueueBytesMax);
    this.installBytesMax = options.installBytesMax ?? INSTALL_BYTES_MAX;
    const { snapshotCallTimeoutMs = snapshotCallTimeoutDefaultMs, setTimer = nodeClock.setTimer } =
      options;
    const listener = this.#linkListener();
    const appends = new AppendEncoder();
    const linkOptions = {
      ...options,
      admission,
      listener,
      appends,
      traffic: this.traffic,
      snapshotCallTimeoutMs,
      setTimer,
    };
    this.#links = new PeerLinks({
      open: (peer, address) => new PeerLink(peer, address, linkOptions),
      lingerMs: 2 * options.electionTimeoutMs,
      setTimer,
    });
  }

  get identity(): PeerIdentity {
    return this.admission.identity;
  }

  /** The members that refused this node's latest connection, each with a message. @internal */
  get refusals(): ReadonlyMap<NodeId, string> {
    const { members } = this.#links;
    return new Map([...this.#refusals].filter(([peer]) => members.includes(peer)));
  }

  start(listener: TransportListener): void {
    this.#listener = listener;
  }

  /** Sets the members' addresses. An address that a member announces itself takes precedence. */
  setMembers(members: readonly { readonly id: NodeId; readonly address: string }[]): void {
    const others = members.filter(({ id }) => id !== this.identity.nodeId);
    this.#links.setMembers(new Map(others.map(({ id, address }) => [id, address])));
  }

  relocate(peer: NodeId, address: string): void {
    if (!this.#closed) this.#links.relocate(peer, address);
  }

  /** Records that a member reached this node at `address`. */
  calledAt(address: string): void {
    this.#calledAt = address;
  }

  isReachedAt(member: NodeId, address: string): boolean {
    if (member === this.identity.nodeId) return isSameAddress(this.#calledAt, address);
    const known = this.#links.addressOf(member) ?? "";
    return isSameAddress(known, address) && this.#links.connected(member)?.isGreeted === true;
  }

  greetMembers(): void {
    for (const peer of this.#links.members) this.#links.to(peer)?.renew();
  }

  reconnect(peer: NodeId): void {
    this.#links.to(peer)?.renew();
  }

  /** Delivers a validated message to the node. */
  deliver(from: NodeId, message: Message): void {
    if (this.#closed) return;
    this.metrics.messagesReceived++;
    if (message.kind === "installSnapshot") {
      this.traffic.of(from).receivedBytes += chunkBytesOf(message);
    }
    this.#prepareConnections();
    this.#listener?.receive(from, message);
  }

  send(envelope: Envelope): void {
    if (this.#closed) return;
    if (this.#dispatch(envelope.to, envelope.message)) {
      this.metrics.messagesSent++;
    } else {
      this.metrics.messagesDropped++;
      this.traffic.of(envelope.to).failures++;
    }
  }

  /** Pings the other members, and returns the traffic with each. */
  readTraffic(): Promise<readonly PeerTraffic[]> {
    return this.traffic.read([...this.#links.members], (peer, done) => {
      return this.#links.connected(peer)?.probe(done) === true;
    });
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#links.close();
    this.inbound.close();
  }

  #dispatch(to: NodeId, message: Message): boolean {
    switch (message.kind) {
      case "appendEntries":
      case "requestVote":
      case "preVote":
      case "timeoutNow":
      case "readIndex":
      case "installSnapshot":
        return this.#links.to(to)?.send(message) ?? false;
      case "appendEntriesResponse":
        return this.#answerAppend(to, message);
      case "requestVoteResponse":
        return this.pending.resolve(to, message.kind, "", message);
      case "preVoteResponse":
        return this.pending.resolve(to, message.kind, String(message.campaignTerm), message);
      case "readIndexResponse":
        return this.pending.resolve(to, message.kind, readIdTag(message.id), message);
      case "installSnapshotResponse":
        return this.pending.resolve(to, message.kind, snapshotTag(message.lastIncluded), message);
      default:
        return assertNever(message);
    }
  }

  #answerAppend(to: NodeId, message: AppendEntriesResponse): boolean {
    const tag = String(message.round ?? "");
    if (this.pending.resolve(to, message.kind, tag, message)) return true;
    const response = encodeAppendEntriesResponse(this.identity.nodeId, message, this.#answers);
    this.traffic.of(to).sentBytes += response.length;
    return this.inbound.send(to, response);
  }

  /**
   * Connects to all members eagerly. Followers only talk to each other once the leader fails, and
   * the election should not have to wait for a handshake.
   */
  #prepareConnections(): void {
    const nowMs = this.#options.nowMs();
    if (nowMs - this.#preparedMs < prepareEveryMs) return;
    this.#preparedMs = nowMs;
    for (const peer of this.#links.members) this.#links.to(peer)?.prepare();
  }

  #linkListener(): PeerLinkListener {
    const { logger } = this.#options;
    return {
      answered: (peer, answer) => this.deliver(peer, answer),
      garbled: (peer, error) => {
        this.metrics.malformedMessages++;
        logger.warn(`node ${peer} sent a malformed response`, { error: String(error) });
      },
      present: (peer) => {
        this.#refusals.delete(peer);
        if (this.#unreachable.delete(peer)) logger.info(`node ${peer} is reachable again`);
      },
      lost: (peer, reason, wasGreeted, end) => this.#lost(peer, reason, wasGreeted, end),
      refused: (peer, trailers) => this.#refusedBy(peer, trailers),
      installFailed: (peer, reason) => {
        this.metrics.snapshotCallsFailed++;
        logger.info(`snapshot chunks may not have reached node ${peer}: ${reason}`);
      },
    };
  }

  /** Handles a peer's rejection, which may say that this node is outdated or was removed. */
  #refusedBy(peer: NodeId, trailers: ReceivedHeaders): void {
    if (this.admission.outdatedToldBy(peer, trailers) && !this.#closed) {
      this.#listener?.outdated?.(peer);
      return;
    }
    const by = this.admission.removalToldBy(peer, trailers);
    if (by !== undefined && !this.#closed) this.#listener?.removed?.(by);
  }

  #lost(peer: NodeId, reason: string, wasGreeted: boolean, end?: CallEnd): void {
    this.metrics.connectionsLost++;
    this.traffic.of(peer).failures++;
    if (!wasGreeted) this.#links.failed(peer);
    const { logger } = this.#options;
    const refusal = end && this.#refusalIn(end, peer, wasGreeted);
    const isDenied = end?.code === CALL_STATUS.PERMISSION_DENIED;
    // Log once per outage, not for every reconnect attempt. The dialer logs failed TLS handshakes.
    if (refusal && isDenied && !this.#refusals.has(peer)) logger.warn(refusal);
    else if (!this.#unreachable.has(peer)) logger.info(`node ${peer} is unreachable: ${reason}`);
    if (refusal) this.#refusals.set(peer, refusal);
    else this.#refusals.delete(peer);
    this.#unreachable.add(peer);
    this.#listener?.unreachable(peer);
  }

  /** Describes a connection that failed although the peer is running. Otherwise `undefined`. */
  #refusalIn(end: CallEnd, peer: NodeId, wasGreeted: boolean): string | undefined {
    if (end.code === CALL_STATUS.PERMISSION_DENIED) {
      return `node ${peer} refuses this node: ${end.details}`;
    }
    const problem = wasGreeted ? undefined : this.#options.handshakeProblem?.(end);
    return problem && `the TLS handshake with node ${peer} failed: ${problem}`;
  }
}
