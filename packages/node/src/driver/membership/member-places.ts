import type { Member, MembershipConfiguration, NodeId } from "@d-engine/core";

/** Where members are, as they have said since they were added. */
export interface PlaceRecords {
  /** `undefined` for a member that is where its configuration says. */
  placeOf(id: NodeId): { readonly address: string; readonly zone: string } | undefined;
  /** Called after a record was added or changed, in the turn in which that is applied. */
  onPlaced: (() => void) | undefined;
}

/** Where members say that they are at this moment, before anybody has recorded it. */
export interface AnnouncedPlaces {
  /** `undefined`: it does not say. */
  announced(id: NodeId): { readonly address: string; readonly zone: string } | undefined;
  /** Whether that was found to be true, by this node of others, and by others of this node. */
  isReachedAt(id: NodeId, address: string): boolean;
}

type PlaceOf = (member: Member) => { readonly address: string; readonly zone: string } | undefined;

/**
 * Shows configurations with the present addresses and zones of their members. The log keeps the address under
 * which a member was added, because the contract has no change for another one (rule R4).
 */
export class MemberPlaces {
  readonly #records: PlaceRecords | undefined;
  readonly #announced: AnnouncedPlaces | undefined;

  constructor(records: PlaceRecords | undefined, announced?: AnnouncedPlaces) {
    this.#records = records;
    this.#announced = announced;
  }

  /** Calls `listener` whenever a recorded place has changed. */
  set onChange(listener: () => void) {
    if (this.#records !== undefined) this.#records.onPlaced = listener;
  }

  /**
   * For clients: also with what is not recorded yet. While a member is away that might not know such records,
   * nothing is, and the others may have moved. The same object if every member is where the configuration says.
   */
  shown(configuration: MembershipConfiguration): MembershipConfiguration {
    return withPlaces(configuration, this.#present);
  }

  /** As the log has it. */
  recorded(configuration: MembershipConfiguration): MembershipConfiguration {
    return withPlaces(configuration, this.#recorded);
  }

  readonly #recorded: PlaceOf = ({ id }) => this.#records?.placeOf(id);

  readonly #present: PlaceOf = (member) => {
    const { id } = member;
    const recorded = this.#recorded(member);
    const said = this.#announced?.announced(id);
    if (said === undefined || said.address === (recorded ?? member).address) return recorded;
    return this.#announced?.isReachedAt(id, said.address) ? said : recorded;
  };
}

function withPlaces(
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
