import type { NodeId } from "../../../../base/ids.ts";
import type { Member, MembershipConfiguration } from "../../../../raft/membership/configuration.ts";

/** The addresses and zones recorded for members since they were added. */
export interface PlaceRecords {
  /** Returns `undefined` for a member that is still at its configured address. */
  placeOf(id: NodeId): { readonly address: string; readonly zone: string } | undefined;
  /** Returns the address that this directory was given for an initial member. @internal */
  initialAddressOf?(id: NodeId): string | undefined;
  /** Called synchronously when applying an entry adds or changes a record. */
  onPlaced: (() => void) | undefined;
}

/** The addresses that members currently announce, which may not be recorded yet. */
export interface AnnouncedPlaces {
  /** Returns `undefined` if the member has announced no address. */
  announced(id: NodeId): { readonly address: string; readonly zone: string } | undefined;
  /** Whether the member, which may be this node, was actually reached at the address. */
  isReachedAt(id: NodeId, address: string): boolean;
}

/**
 * Whether a single node may have stored this address for lack of a real one: it is the default, or
 * stands for all interfaces.
 */
export function isPlaceholderAddress(address: string): boolean {
  return /^(?:127\.0\.0\.1:9081$|0\.0\.0\.0:|\[::\]:)/.test(address);
}

type PlaceOf = (member: Member) => { readonly address: string; readonly zone: string } | undefined;

/**
 * Overlays configurations with the current addresses and zones of their members. A configuration
 * keeps the address that a member was added with, because the wire protocol has no membership
 * change that updates an address.
 */
export class MemberAddresses {
  readonly #records: PlaceRecords | undefined;
  readonly #announced: AnnouncedPlaces | undefined;

  constructor(records: PlaceRecords | undefined, announced?: AnnouncedPlaces) {
    this.#records = records;
    this.#announced = announced;
  }

  /** Calls `listener` whenever a recorded address or zone changes. */
  set onChange(listener: () => void) {
    if (this.#records !== undefined) this.#records.onPlaced = listener;
  }

  /**
   * Returns the configuration to report to clients, which includes addresses that are announced but
   * not yet recorded in the log. These matter because addresses cannot be recorded while any member
   * that might not support address records is down. Returns the same object if no member has moved.
   */
  shown(configuration: MembershipConfiguration): MembershipConfiguration {
    return withAddresses(configuration, this.#present);
  }

  /** Returns the configuration with only the addresses recorded in the log. */
  recorded(configuration: MembershipConfiguration): MembershipConfiguration {
    return withAddresses(configuration, this.#recorded);
  }

  readonly #recorded: PlaceOf = ({ id, address }) => {
    const place = this.#records?.placeOf(id);
    if (place !== undefined || !isPlaceholderAddress(address)) return place;
    // A snapshot of the first node still has its placeholder, but the join response did not.
    const initial = this.#records?.initialAddressOf?.(id) ?? address;
    return initial === address ? undefined : { address: initial, zone: "" };
  };

  readonly #present: PlaceOf = (member) => {
    const { id } = member;
    const recorded = this.#recorded(member);
    const announced = this.#announced?.announced(id);
    if (announced === undefined || announced.address === (recorded ?? member).address)
      return recorded;
    return this.#announced?.isReachedAt(id, announced.address) ? announced : recorded;
  };
}

function withAddresses(
  configuration: MembershipConfiguration,
  placeOf: PlaceOf,
): MembershipConfiguration {
  const members = placed(configuration.members, placeOf);
  const leaving = configuration.leaving && placed(configuration.leaving, placeOf);
  if (members === configuration.members && leaving === configuration.leaving) return configuration;
  return { ...configuration, members, ...(leaving === undefined ? {} : { leaving }) };
}

function placed(members: readonly Member[], placeOf: PlaceOf): readonly Member[] {
  const places = members.map(placeOf);
  if (places.every((place) => place === undefined)) return members;
  return members.map((member, at) => {
    const place = places[at];
    if (place === undefined) return member;
    const { address, zone } = place;
    return { ...member, address, ...(zone === "" ? {} : { zone }) };
  });
}
