import type { NodeId } from "../../../base/ids.ts";
import { PeerAddresses } from "./peer-addresses.ts";

/** A connection to one peer at one address. */
export interface PeerLinkLike {
  /** Whether the peer has completed the handshake on the current connection. */
  readonly isGreeted: boolean;
  close(): void;
}

export interface PeerLinksOptions<Way extends PeerLinkLike> {
  readonly open: (peer: NodeId, address: string) => Way;
  /** How long the link to a removed peer stays open after its last message. */
  readonly lingerMs: number;
  readonly setTimer: (delayMs: number, run: () => void) => { cancel(): void };
}

interface Link<Way> {
  readonly way: Way;
  used: boolean;
  /** Runs only while the peer is not a member. */
  timer: { cancel(): void } | undefined;
}

/** Maximum number of removed peers whose addresses are kept. The oldest are forgotten first. */
const formerMax = 64;

/**
 * Tracks peer addresses and opens links on demand. Removed peers stay reachable for as long as
 * needed: a leader replicates to them until they learn of their removal, and outgoing voters take
 * part in a joint configuration until it ends (rule: membership-changes).
 */
export class PeerLinks<Way extends PeerLinkLike> {
  readonly #options: PeerLinksOptions<Way>;
  /** The current members and their configured addresses. */
  readonly #members = new Map<NodeId, string>();
  /** Removed peers, in order of removal. */
  readonly #former = new Set<NodeId>();
  /** The addresses of both current and removed peers. */
  readonly #addresses = new Map<NodeId, PeerAddresses>();
  readonly #links = new Map<NodeId, Link<Way>>();

  constructor(options: PeerLinksOptions<Way>) {
    this.#options = options;
  }

  /** The members of the current configuration. */
  get members(): readonly NodeId[] {
    return [...this.#members.keys()];
  }

  addressOf(peer: NodeId): string | undefined {
    return this.#addresses.get(peer)?.address;
  }

  /**
   * Adopts the configured address of each member that is new or whose configured address changed.
   * The other members keep any address they have announced since, which is newer.
   */
  setMembers(next: ReadonlyMap<NodeId, string>): void {
    for (const id of this.#members.keys()) if (!next.has(id)) this.#remember(id);
    for (const [id, address] of next) {
      const place = this.#addresses.get(id);
      if (place === undefined) this.#addresses.set(id, new PeerAddresses(address));
      else if (this.#members.get(id) !== address && place.configured(address)) this.#close(id);
      this.#former.delete(id);
    }
    this.#members.clear();
    for (const [id, address] of next) this.#members.set(id, address);
    for (const [id, link] of this.#links) this.#watch(id, link);
  }

  /** Handles an address announced by the peer. Closes the link if the address changes. */
  relocate(peer: NodeId, address: string): void {
    const isReached = this.connected(peer)?.isGreeted === true;
    if (this.#addresses.get(peer)?.announced(address, isReached)) this.#close(peer);
  }

  /** Records that the peer did not respond, or that a different node responded instead. */
  failed(peer: NodeId): void {
    if (this.#addresses.get(peer)?.failed()) this.#close(peer);
  }

  /** Returns the existing link to a peer without opening one. */
  connected(peer: NodeId): Way | undefined {
    return this.#links.get(peer)?.way;
  }

  /** Returns the link to a peer, opening it if needed, or `undefined` if the address is unknown. */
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
    this.#addresses.delete(oldest);
    this.#close(oldest);
  }

  /** Closes the link to a removed peer once it is idle. */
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
