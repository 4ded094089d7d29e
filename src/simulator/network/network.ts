import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { Logger } from "../../base/ports/logger.ts";
import type { Refused } from "../../member/node/members/peer-admission.ts";
import type { PeerWay, PeerWayParts } from "../../member/node/members/start-member.ts";
import type { Envelope, Message } from "../../raft/message.ts";
import type { TransportListener } from "../../raft/ports/transport.ts";
import type { CallHeaders } from "../../wire/rpc/call-types.ts";
import type { Prng } from "../prng.ts";
import type { Process } from "../world/process.ts";
import type { World } from "../world/world.ts";
import { type AdmittedPeers, receivedOf, type Sender } from "./admitted-peers.ts";
import {
  type NetworkCounters,
  type NetworkFaults,
  type NetworkProfile,
  NO_FAULTS,
} from "./network-profile.ts";
import { type AddressLink, ProcessPeers } from "./process-peers.ts";

/** A message in flight. */
export interface Parcel {
  readonly from: number;
  readonly to: number;
  readonly message: Message;
  readonly sender: Sender;
  /** The address that the sender dialed. A response returns on the request's connection. */
  readonly address?: string | undefined;
}

interface Endpoint {
  readonly process: Process;
  readonly address: string;
  readonly listener: TransportListener;
  readonly way: ProcessPeers;
}

/**
 * Carries messages between nodes with delay, loss, duplication and reordering, over links that can
 * be cut in either direction. Requests go to the peer's last known address. If the peer is not
 * there, the sender gets `unreachable` one round trip later.
 */
export class Network {
  readonly faults: NetworkFaults = { ...NO_FAULTS };
  readonly counters: NetworkCounters = {
    sent: 0,
    lost: 0,
    cut: 0,
    duplicated: 0,
    strayed: 0,
    refused: 0,
    misdirected: 0,
  };
  /** Called for each message sent. */
  onSend: ((process: Process, envelope: Envelope) => void) | undefined;
  /** Called for each message that its receiver accepts. */
  onAccepted: ((from: Process, to: Process, message: Message) => void) | undefined;
  /** Lets a script intercept an arriving message by returning `true`. */
  gate: ((parcel: Parcel) => boolean) | undefined;
  /** Called when a node mistakes another node for the member that it dialed. */
  onMistaken: ((process: Process, message: string) => void) | undefined;
  readonly #world: World;
  readonly #profile: NetworkProfile;
  readonly #random: Prng;
  readonly #endpoints = new Map<number, Endpoint>();
  /** The listening endpoints, by address. */
  readonly #listening = new Map<string, Endpoint>();
  readonly #cuts = new Set<number>();
  readonly #slowness = new Map<number, number>();
  readonly #lastArrivalMs = new Map<number, number>();
  #straysInFlight = 0;
  /** How many times each node's directory has been replaced. */
  readonly #replacements = new Map<number, number>();

  constructor(world: World, profile: NetworkProfile, random: Prng) {
    this.#world = world;
    this.#profile = profile;
    this.#random = random;
  }

  /** Creates a process's peer transport, which listens at `address`. */
  wayOf(
    process: Process,
    { address, logger, ...parts }: PeerWayParts & { address: string; logger: Logger },
  ): PeerWay {
    const { nodeId } = process;
    const isGreeted = (known: AdmittedPeers, peer: number, at: string): boolean => {
      const there = this.#listening.get(at)?.process;
      return (
        there !== undefined && known.isAnswerer(peer, there) && !this.#isPartitioned(nodeId, peer)
      );
    };
    const onRemoved = (by: LogIndex): void => this.#listenerOf(process)?.removed?.(by);
    const way = new ProcessPeers({ process, parts, logger, isGreeted, onRemoved });
    if (parts.starts !== undefined) {
      parts.starts.isConnected = (peer) => this.#isConnected(way.known, nodeId, peer);
    }
    return {
      admission: way.admission,
      start: (listener) => {
        const endpoint = { process, address, listener, way };
        this.#endpoints.set(nodeId, endpoint);
        this.#listening.set(address, endpoint);
        process.whenEnded(() => this.#hangUp(process, address));
      },
      send: (envelope) => this.#send(way, envelope),
      setMembers: (members) => way.setMembers(members),
      relocate: (peer, at) => way.links.relocate(peer, at),
      isReachedAt: (member, at) => way.isReachedAt(member, at),
      greetMembers: () => {
        for (const peer of way.links.members) this.#handshake(way, peer);
      },
      reconnect: (peer) => this.#forget(nodeId, peer),
      close: async () => this.#hangUp(process, address),
    };
  }

  /**
   * Records that a node has a new directory. Connections are bound to a directory, so messages in
   * flight to or from the old one never arrive (rule: node-identity).
   */
  replaced(id: number): void {
    this.#replacements.set(id, this.#directoryOf(id) + 1);
  }

  #listenerOf(process: Process): TransportListener | undefined {
    const endpoint = this.#endpoints.get(process.nodeId);
    return endpoint?.process === process ? endpoint.listener : undefined;
  }

  /** Whether the process admitted as `there` is still alive and reachable. */
  #isConnected(known: AdmittedPeers, here: number, there: number): boolean {
    const { process } = this.#endpoints.get(there) ?? {};
    return process?.alive === true && known.has(process) && !this.#isPartitioned(here, there);
  }

  #isPartitioned(here: number, there: number): boolean {
    return this.isCut(here, there) || this.isCut(there, here);
  }

  #directoryOf(id: number): number {
    return this.#replacements.get(id) ?? 1;
  }

  cut(from: number, to: number): void {
    this.#cuts.add(linkOf(from, to));
  }

  mend(from: number, to: number): void {
    this.#cuts.delete(linkOf(from, to));
    this.#forget(from, to);
  }

  isCut(from: number, to: number): boolean {
    return this.#cuts.has(linkOf(from, to));
  }

  /** The number of heavily delayed messages in flight. */
  get straysUnderWay(): number {
    return this.#straysInFlight;
  }

  /** Multiplies the delay in one direction. A factor of 1 restores it. */
  slow(from: number, to: number, factor: number): void {
    this.#slowness.set(linkOf(from, to), factor);
  }

  /** Breaks a connection, and notifies both sides if they are running. */
  breakConnection(a: number, b: number): void {
    this.#forget(a, b);
    this.#notifyUnreachable(a, b);
    this.#notifyUnreachable(b, a);
  }

  /** Clears all network faults. */
  heal(): void {
    this.#cuts.clear();
    this.#slowness.clear();
    Object.assign(this.faults, NO_FAULTS);
  }

  /** Draws a random one-way delay for a link. */
  delayMs(from: number, to: number): number {
    const { latencyMs, jitterMs } = this.#profile;
    const factor = this.#slowness.get(linkOf(from, to)) ?? 1;
    return (latencyMs + this.#random.exponential(jitterMs)) * factor;
  }

  #send(way: ProcessPeers, envelope: Envelope): void {
    const { process } = way;
    if (!process.alive) return;
    this.onSend?.(process, envelope);
    const { counters, faults } = this;
    const { message } = envelope;
    const from = process.nodeId;
    const to = envelope.to as number;
    counters.sent += 1;
    if (this.isCut(from, to)) {
      counters.cut += 1;
      return;
    }
    const link = message.kind.endsWith("Response") ? undefined : way.links.to(envelope.to);
    const target = link === undefined ? this.#endpoints.get(to) : this.#listening.get(link.address);
    if (target?.process.nodeId !== to) {
      process.schedule(2 * this.delayMs(from, to), () => this.#missed(way, to, link));
      return;
    }
    if (faults.lossRate > 0 && this.#random.chance(faults.lossRate)) {
      counters.lost += 1;
      return;
    }
    const sender = { process, headers: this.#handshakeHeaders(way, target) };
    const address = link?.address;
    this.#carry({ from, to, sender, address, message: this.#damaged(message) });
    if (faults.duplicateRate > 0 && this.#random.chance(faults.duplicateRate)) {
      counters.duplicated += 1;
      this.#carry({ from, to, sender, address, message });
    }
  }

  /**
   * Handles dialing an address that the member does not occupy. Any other node at that address must
   * be refused.
   */
  #missed({ process, links, admission }: ProcessPeers, to: number, link?: AddressLink): void {
    const peer = to as NodeId;
    const other = link && this.#listening.get(link.address);
    if (link !== undefined && other !== undefined && other.process.nodeId !== to) {
      this.counters.misdirected += 1;
      const headers = receivedOf(other.way.admission.ownHeaders());
      const isTaken = !("reason" in admission.admitAnswerer(headers, peer, link.address));
      if (isTaken)
        this.onMistaken?.(process, `mistook node ${other.process.nodeId} for node ${to}`);
    }
    if (link !== undefined && links.connected(peer) === link && !link.isGreeted) links.failed(peer);
    this.#notifyUnreachable(process.nodeId, to);
  }

  /** The handshake headers that a node sends on a new connection. */
  #handshakeHeaders({ process, admission }: ProcessPeers, target: Endpoint): () => CallHeaders {
    const to = target.process.nodeId as NodeId;
    if (target.way.known.has(process)) return () => admission.ownHeaders(to);
    const headers = admission.ownHeaders(to);
    return () => headers;
  }

  #damaged(message: Message): Message {
    const { damageRate } = this.faults;
    if (damageRate === 0 || message.kind !== "installSnapshot") return message;
    if (message.chunks.length === 0 || !this.#random.chance(damageRate)) return message;
    const chosen = this.#random.pick(message.chunks);
    const data = Uint8Array.from(chosen.data);
    const at = this.#random.between(0, data.length - 1);
    data[at] = data[at]! ^ (1 << this.#random.between(0, 7));
    const chunks = message.chunks.map((chunk) => (chunk === chosen ? { ...chunk, data } : chunk));
    return { ...message, chunks };
  }

  #carry(parcel: Parcel): void {
    const { from, to } = parcel;
    const { process } = parcel.sender;
    const link = linkOf(from, to);
    let atMs = process.nowMs + this.delayMs(from, to);
    const strays = this.faults.strayRate > 0 && this.#random.chance(this.faults.strayRate);
    if (strays) {
      this.counters.strayed += 1;
      this.#straysInFlight += 1;
      atMs += this.#random.logUniform(10, 10_000);
    } else if (!this.#profile.reorder) {
      atMs = Math.max(atMs, this.#lastArrivalMs.get(link) ?? 0);
      this.#lastArrivalMs.set(link, atMs);
    }
    const [source, target] = [this.#directoryOf(from), this.#directoryOf(to)];
    this.#world.scheduleAt(atMs, () => {
      if (strays) this.#straysInFlight -= 1;
      const isSame = this.#directoryOf(from) === source && this.#directoryOf(to) === target;
      if (isSame) this.#arrive(parcel);
    });
  }

  #arrive(parcel: Parcel): void {
    if (this.isCut(parcel.from, parcel.to)) this.counters.cut += 1;
    else if (this.gate?.(parcel) !== true) this.deliver(parcel);
  }

  /** Delivers a message immediately, ignoring link faults. */
  deliver({ from, to, message, sender, address }: Parcel): void {
    const endpoint = this.#endpoints.get(to);
    if (endpoint === undefined) return;
    endpoint.process.enter(() => {
      const refused = endpoint.way.known.refuse(from, sender, message);
      if (refused !== undefined) {
        // A refused responder only sees its connection close, and then reconnects.
        if (message.kind.endsWith("Response")) this.#forget(from, to);
        this.#refuse(endpoint, from, sender, refused);
        return;
      }
      if (address !== undefined) endpoint.way.calledAt = address;
      for (const peer of endpoint.way.toPrepare()) this.#handshake(endpoint.way, peer);
      this.onAccepted?.(sender.process, endpoint.process, message);
      this.#world.note(`receives ${message.kind}`, to, "term" in message ? message.term : 0, () =>
        describeMessage(from, message),
      );
      endpoint.listener.receive(from as never, message);
    });
  }

  /** Connects to a member and performs the handshake. */
  #handshake(way: ProcessPeers, to: NodeId): void {
    const { process, admission } = way;
    const from = process.nodeId;
    if (this.#endpoints.get(from)?.process !== process || this.isCut(from, to)) return;
    const link = way.links.to(to);
    const headers = admission.ownHeaders(to);
    const sender = { process, headers: () => headers };
    process.schedule(this.delayMs(from, to), () => {
      const endpoint = link && this.#listening.get(link.address);
      if (endpoint?.process.nodeId !== to) {
        this.#missed(way, to, link);
        return;
      }
      endpoint.process.enter(() => {
        const admitted = endpoint.way.admission.admitCaller(receivedOf(headers));
        if ("reason" in admitted) {
          this.#refuse(endpoint, from, sender, admitted);
          return;
        }
        endpoint.way.calledAt = link?.address ?? "";
        way.connected(to, endpoint.process);
        const answer = endpoint.way.admission.ownHeaders();
        const answerer = { process: endpoint.process, headers: () => answer };
        endpoint.process.schedule(this.delayMs(to, from), () => {
          if (!this.isCut(to, from))
            process.enter(() => way.known.onHandshakeResponse(to, answerer));
        });
      });
    });
  }

  /**
   * Closes the connection. After the network delay, the caller learns the reason, such as its own
   * removal.
   */
  #refuse({ process, way }: Endpoint, from: number, sender: Sender, why: Refused): void {
    this.counters.refused += 1;
    const to = process.nodeId;
    const { headers } = way.admission.refusal(why);
    this.#world.scheduleAt(process.nowMs + this.delayMs(to, from), () => {
      const caller = this.#endpoints.get(from);
      if (caller?.process !== sender.process || this.isCut(to, from)) return;
      caller.process.enter(() => {
        if (caller.way.admission.outdatedToldBy(to as NodeId, receivedOf(headers))) {
          caller.listener.outdated?.(to as NodeId);
          return;
        }
        const by = caller.way.admission.removalToldBy(to as NodeId, receivedOf(headers));
        if (by !== undefined) caller.listener.removed?.(by);
        caller.listener.unreachable(to as NodeId);
      });
    });
  }

  /** Makes the next message between these nodes open a new connection. */
  #forget(a: number, b: number): void {
    this.#endpoints.get(a)?.way.known.forget(b);
    this.#endpoints.get(b)?.way.known.forget(a);
  }

  #notifyUnreachable(node: number, peer: number): void {
    const endpoint = this.#endpoints.get(node);
    endpoint?.process.enter(() => endpoint.listener.unreachable(peer as never));
  }

  /** If two nodes share an address, the older one gets it back when the newer one exits. */
  #stopListening(process: Process, address: string): void {
    if (this.#listening.get(address)?.process !== process) return;
    this.#listening.delete(address);
    for (const endpoint of this.#endpoints.values()) {
      const isThere = endpoint.address === address && endpoint.process !== process;
      if (isThere) this.#listening.set(address, endpoint);
    }
  }

  #hangUp(process: Process, address: string): void {
    const { nodeId } = process;
    this.#stopListening(process, address);
    if (this.#endpoints.get(nodeId)?.process !== process) return;
    this.#endpoints.delete(nodeId);
    for (const peer of this.#endpoints.keys()) {
      if (this.isCut(nodeId, peer)) continue;
      this.#world.schedule(this.delayMs(nodeId, peer), () => this.#notifyUnreachable(peer, nodeId));
    }
  }
}

function linkOf(from: number, to: number): number {
  return from * 0x1_0000 + to;
}

/** Formats a message for the trace. */
function describeMessage(from: number, message: Message): string {
  const rest: Record<string, unknown> = { ...message };
  delete rest.kind;
  if (message.kind === "appendEntries") {
    rest.entries = message.entries.map(({ term, index }) => `${term}/${index}`);
  }
  if (message.kind === "installSnapshot") {
    rest.chunks = message.chunks.map(({ sequence }) => sequence);
  }
  return `from ${from} ${JSON.stringify(rest)}`;
}
