import type { LeaderHint } from "../../base/errors.ts";
import type { NodeId } from "../../base/ids.ts";
import { endpointsMax } from "../../wire/rpc/endpoints.ts";

/** A node's id and address. */
export interface KnownNode {
  readonly id: NodeId;
  readonly address: string;
}

/** `leader` calls must run on the leader. `any` calls can run on any node. */
export type Route = "leader" | "any";

/**
 * Chooses the node for the next attempt, from the last known membership and recent failures. Holds
 * no connections or timers.
 *
 * Eventual reads stick to one node while it responds, because they are monotonic only per node.
 */
export class LeaderCache {
  #seeds: () => readonly string[];
  #members: readonly KnownNode[] = [];
  /**
   * The previous address of each moved member, kept while it is still connected, because this
   * client may be unable to reach the new one.
   */
  #former: readonly KnownNode[] = [];
  #leader: KnownNode | undefined;
  /** Index into `addresses`. Advances when the current node fails. */
  #cursor: number;
  #hasFixedSeeds = true;
  /** The last result of `addresses`, with what it was made from. */
  #listed:
    | { members: readonly KnownNode[]; leader: KnownNode | undefined; addresses: readonly string[] }
    | undefined;

  /** `random`, uniform in [0, 1), spreads clients across the nodes. */
  constructor(seeds: readonly string[], random: number) {
    this.#seeds = () => seeds;
    this.#cursor = Math.floor(random * seeds.length);
  }

  /** Reads seed addresses from `source` on demand. An empty result keeps the previous seeds. */
  seedsFrom(source: () => readonly string[]): void {
    const before = this.#seeds;
    this.#hasFixedSeeds = false;
    this.#listed = undefined;
    this.#seeds = () => {
      const seeds = source();
      return seeds.length === 0 ? before() : seeds;
    };
  }

  /** All candidate addresses: members, then seeds (never dropped), then members' old addresses. */
  get addresses(): readonly string[] {
    const [members, leader, last] = [this.#members, this.#leader, this.#listed];
    // Every call needs the list, and `#former` changes only together with the members.
    if (last?.members === members && last.leader === leader) return last.addresses;
    const known = new Set(members.map((member) => member.address));
    for (const seed of this.#seeds()) known.add(seed);
    for (const { address } of this.#former) known.add(address);
    if (leader !== undefined) known.add(leader.address);
    const addresses = [...known];
    this.#listed = this.#hasFixedSeeds ? { members, leader, addresses } : undefined;
    return addresses;
  }

  /** Whether the client is connected to every current member address and every retained old one. */
  isFullyConnected(isConnected: (address: string) => boolean): boolean {
    return [...this.#members, ...this.#former].every(({ address }) => isConnected(address));
  }

  get leader(): KnownNode | undefined {
    return this.#leader;
  }

  /**
   * Updates the members and the leader. A moved member's old address is kept while it is connected,
   * since the new one may be unreachable from this client. Returns whether any address is new.
   */
  learn(
    members: readonly KnownNode[],
    leader: KnownNode | undefined,
    isConnected: (address: string) => boolean = () => false,
  ): boolean {
    const inUse = this.#current;
    const isFirst = this.#members.length === 0;
    const before = new Set(this.#members.map(({ address }) => address));
    const former = new Map([...this.#former, ...this.#members].map((node) => [node.id, node]));
    this.#members = members.filter((member) => member.address !== "").slice(0, endpointsMax);
    const addresses = new Set(this.#members.map(({ address }) => address));
    this.#former = this.#members.flatMap(({ id }) => {
      const { address = "" } = former.get(id) ?? {};
      return addresses.has(address) || !isConnected(address) ? [] : [{ id, address }];
    });
    if (leader !== undefined) this.#leader = leader;
    const at = isFirst ? -1 : this.addresses.indexOf(inUse);
    if (at >= 0) this.#cursor = at;
    return this.#members.some(({ address }) => !before.has(address));
  }

  pick(route: Route): string {
    if (route === "leader" && this.#leader !== undefined) return this.#leader.address;
    return this.#current;
  }

  /** Records that `address` is not the leader, and follows its hint if there is one. */
  refused(address: string, hint: LeaderHint | undefined): void {
    if (hint !== undefined && hint.address !== "" && hint.address !== address) {
      this.#leader = { id: hint.leaderId, address: hint.address };
      return;
    }
    this.failed(address);
  }

  /** Records that `address` failed, so that the next attempt goes to another node. */
  failed(address: string): void {
    if (this.#leader?.address === address) this.#leader = undefined;
    if (this.#current === address) this.#cursor += 1;
  }

  /** The address used for calls that any node can serve. */
  get #current(): string {
    const { addresses } = this;
    return addresses[this.#cursor % addresses.length] ?? "";
  }
}
