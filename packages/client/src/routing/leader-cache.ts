import type { LeaderHint, NodeId } from "@d-engine/core";
import { endpointsMax } from "@d-engine/rpc";

/** One node as far as routing cares. */
export interface KnownNode {
  readonly id: NodeId;
  readonly address: string;
}

/** `leader`: must be executed by the leader. `any`: every node can answer. */
export type Route = "leader" | "any";

/**
 * Where to send the next attempt: what the cluster said last, corrected by what came of it. Holds
 * no connection and knows no time.
 *
 * Reads that any node may answer stay with one node for as long as it answers, because only on
 * one node do eventual reads never go back.
 */
export class LeaderCache {
  #seeds: () => readonly string[];
  #members: readonly KnownNode[] = [];
  /** Where members were before, and somebody still answers; one address for each. */
  #former: readonly KnownNode[] = [];
  #leader: KnownNode | undefined;
  /** Counts failures of nodes in use: moves to the next address of `addresses`. */
  #cursor: number;

  /** `random`, uniform in [0, 1), spreads clients over the nodes. */
  constructor(seeds: readonly string[], random: number) {
    this.#seeds = () => seeds;
    this.#cursor = Math.floor(random * seeds.length);
  }

  /** Asks for the endpoints whenever they are needed; while it names none, the former ones are used. */
  seedsFrom(source: () => readonly string[]): void {
    const before = this.#seeds;
    this.#seeds = () => {
      const seeds = source();
      return seeds.length === 0 ? before() : seeds;
    };
  }

  /**
   * Every address worth asking: the members, then endpoints that are not among them, which remain for good,
   * and where members were before.
   */
  get addresses(): readonly string[] {
    const known = new Set(this.#members.map((member) => member.address));
    for (const seed of this.#seeds()) known.add(seed);
    for (const { address } of this.#former) known.add(address);
    if (this.#leader !== undefined) known.add(this.#leader.address);
    return [...known];
  }

  /** Whether each node is connected that the cluster has named, and that was kept since. */
  isWhole(isConnected: (address: string) => boolean): boolean {
    return [...this.#members, ...this.#former].every(({ address }) => isConnected(address));
  }

  get leader(): KnownNode | undefined {
    return this.#leader;
  }

  /**
   * Takes over what a node said about the cluster. The new address of a member may be one that this client
   * cannot reach: the former one is kept for as long as it is connected. Returns whether any is elsewhere.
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

  /** `address` says that it does not lead, and who does if it knows. */
  refused(address: string, hint: LeaderHint | undefined): void {
    if (hint !== undefined && hint.address !== "" && hint.address !== address) {
      this.#leader = { id: hint.leaderId, address: hint.address };
      return;
    }
    this.failed(address);
  }

  /** `address` did not answer, or not usefully: the next attempt goes elsewhere. */
  failed(address: string): void {
    if (this.#leader?.address === address) this.#leader = undefined;
    if (this.#current === address) this.#cursor += 1;
  }

  /** Of the node that answers what any node may. */
  get #current(): string {
    const { addresses } = this;
    return addresses[this.#cursor % addresses.length] ?? "";
  }
}
