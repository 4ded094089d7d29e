import type { NodeId } from "@d-engine/core";
import { PeerAddresses } from "./peer-addresses.js";

/** What leads to one peer at one address. */
export interface PeerLinkLike {
  /** Whether the peer has answered on the connection that there is. */
  readonly isGreeted: boolean;
  close(): void;
}

export interface PeerLinksOptions<Way extends PeerLinkLike> {
  readonly open: (peer: NodeId, address: string) => Way;
  /** How long the link to a removed peer outlives the last message to it. */
  readonly lingerMs: number;
  readonly setTimer: (delayMs: number, run: () => void) => { cancel(): void };
}

interface Link<Way> {
  readonly way: Way;
  used: boolean;
  /** Runs while the peer is no member. */
  timer: { cancel(): void } | undefined;
}

/** Removed peers whose places are remembered; the oldest are forgotten first. */
const formerMax = 64;

/**
 * Where peers are, and a link to each that something was sent to. A removed peer can still be
 * reached: a leader replicates to it until it knows of its removal, and the voters of the old
 * half of a joint configuration are asked until that is left (rule R12), however long it takes.
 */
export class PeerLinks<Way extends PeerLinkLike> {
  readonly #options: PeerLinksOptions<Way>;
  /** The present members, and the address that the configuration has of each. */
  readonly #members = new Map<NodeId, string>();
  /** Removed peers, in the order in which they left. */
  readonly #former = new Set<NodeId>();
  /** Of both. */
  readonly #places = new Map<NodeId, PeerAddresses>();
  readonly #links = new Map<NodeId, Link<Way>>();

  constructor(options: PeerLinksOptions<Way>) {
    this.#options = options;
  }

  /** The members of the present configuration. */
  get members(): readonly NodeId[] {
    return [...this.#members.keys()];
  }

  addressOf(peer: NodeId): string | undefined {
    return this.#places.get(peer)?.address;
  }

  /**
   * Takes over the addresses of members that are new or that have another one than in the configuration
   * before. Of the others, what they have announced since is newer.
   */
  setMembers(next: ReadonlyMap<NodeId, string>): void {
    for (const id of this.#members.keys()) if (!next.has(id)) this.#remember(id);
    for (const [id, address] of next) {
      const place = this.#places.get(id);
      if (place === undefined) this.#places.set(id, new PeerAddresses(address));
      else if (this.#members.get(id) !== address && place.configured(address)) this.#close(id);
      this.#former.delete(id);
    }
    this.#members.clear();
    for (const [id, address] of next) this.#members.set(id, address);
    for (const [id, link] of this.#links) this.#watch(id, link);
  }

  /** The peer says that it is here. A link that leads elsewhere is closed. */
  relocate(peer: NodeId, address: string): void {
    const isReached = this.connected(peer)?.isGreeted === true;
    if (this.#places.get(peer)?.announced(address, isReached)) this.#close(peer);
  }

  /** The peer did not answer, or somebody else did in its place. */
  failed(peer: NodeId): void {
    if (this.#places.get(peer)?.failed()) this.#close(peer);
  }

  /** The link to a peer that something was sent to, if there is one. */
  connected(peer: NodeId): Way | undefined {
    return this.#links.get(peer)?.way;
  }

  /** `undefined` for a peer whose address was never told. */
  to(peer: NodeId): Way | undefined {
    const existing = this.#links.get(peer);
    if (existing !== undefined) {
      existing.used = true;
      return existing.way;
    }
    const address = this.addressOf(peer);
    if (address === undefined) return undefined;
    const way = this.#options.open(peer, address);
    const link: Link<Way> = { way, used: true, timer: undefined };
    this.#links.set(peer, link);
    this.#watch(peer, link);
    return way;
  }

  close(): void {
    for (const id of [...this.#links.keys()]) this.#close(id);
  }

  #remember(id: NodeId): void {
    this.#former.add(id);
    const [oldest] = this.#former;
    if (oldest === undefined || this.#former.size <= formerMax) return;
    this.#former.delete(oldest);
    this.#places.delete(oldest);
    this.#close(oldest);
  }

  /** Gives up the link to a peer that is no member once nothing is sent to it any more. */
  #watch(id: NodeId, link: Link<Way>): void {
    if (this.#members.has(id)) {
      link.timer?.cancel();
      link.timer = undefined;
    } else if (link.timer === undefined) {
      link.used = false;
      link.timer = this.#options.setTimer(this.#options.lingerMs, () => {
        link.timer = undefined;
        if (link.used) this.#watch(id, link);
        else this.#close(id);
      });
    }
  }

  #close(id: NodeId): void {
    const link = this.#links.get(id);
    if (link === undefined) return;
    this.#links.delete(id);
    link.timer?.cancel();
    link.way.close();
  }
}
