import type { Message } from "../../raft/message.ts";
import type { Network, Parcel } from "../network/network.ts";

/** Selects messages. */
export type ParcelFilter = (parcel: Parcel) => boolean;

interface Rule {
  readonly matches: ParcelFilter;
  /** Returns true to withhold the message from its receiver. */
  readonly take: (parcel: Parcel) => boolean;
}

/** Lets a script pass, copy, hold or drop individual messages. */
export class MessageGate {
  readonly #network: Network;
  #rules: Rule[] = [];

  constructor(network: Network) {
    this.#network = network;
    network.gate = (parcel) => {
      const rule = this.#rules.find(({ matches }) => matches(parcel));
      return rule?.take(parcel) ?? false;
    };
  }

  /** Drops matching messages until the returned function is called. */
  drop(matches: ParcelFilter): () => void {
    return this.#add({ matches, take: () => true });
  }

  /** Collects matching messages until released. With `letPass`, also delivers them now. */
  collect(matches: ParcelFilter, options: { readonly letPass: boolean }): CollectedParcels {
    const parcels: Parcel[] = [];
    const remove = this.#add({
      matches,
      take: (parcel) => {
        parcels.push(parcel);
        return !options.letPass;
      },
    });
    return new CollectedParcels(this.#network, parcels, remove);
  }

  /** Removes all rules. */
  clear(): void {
    this.#rules = [];
  }

  #add(rule: Rule): () => void {
    this.#rules = [rule, ...this.#rules];
    return () => {
      this.#rules = this.#rules.filter((other) => other !== rule);
    };
  }
}

/** The messages that a gate collected. */
export class CollectedParcels {
  readonly parcels: readonly Parcel[];
  readonly #network: Network;
  readonly #stop: () => void;

  constructor(network: Network, parcels: readonly Parcel[], stop: () => void) {
    this.#network = network;
    this.parcels = parcels;
    this.#stop = stop;
  }

  /** Stops collecting. */
  stop(): void {
    this.#stop();
  }

  /** Stops collecting, and delivers the collected messages in order. */
  release(): void {
    this.#stop();
    for (const parcel of this.parcels) this.#network.deliver(parcel);
  }
}

/** Matches messages of one kind, optionally by sender and receiver. */
export function parcelsOf(
  kind: Message["kind"],
  ends: { readonly from?: { readonly id: number }; readonly to?: { readonly id: number } } = {},
): ParcelFilter {
  const { from, to } = ends;
  return (parcel) =>
    parcel.message.kind === kind &&
    (from === undefined || parcel.from === from.id) &&
    (to === undefined || parcel.to === to.id);
}
