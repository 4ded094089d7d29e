import type { Logger } from "@d-engine/core";
import { type Clock, isEngineError, type Member, type NodeId } from "@d-engine/core";
import type { AnnouncedPlaces } from "../driver/membership/member-places.js";
import {
  encodeSystemCommand,
  type Place,
  type PlaceMember,
} from "../driver/membership/system-command.js";
import { type FeatureGate, PLACES_LEVEL } from "../kv-node/feature-gate.js";
import { isSameAddress } from "./member-place.js";

export interface PlaceKeeperSetup extends AnnouncedPlaces {
  /** The members in effect, where they are recorded to be. */
  readonly members: () => readonly Member[];
  /** The recorded data directory of a member. */
  readonly instanceOf: (id: NodeId) => string | undefined;
  /** Whether this node leads, and can serve. */
  readonly leads: () => boolean;
  readonly gate: FeatureGate;
  /** Proposes a command; rejects on a node that does not lead. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const lookEveryMs = 250;
/** What was refused is tried again after pauses that double up to this. */
const pauseMaxMs = 60_000;

/**
 * Writes down, while this node leads, where members are that have moved, itself included: so clients are told,
 * and members that start later. One at a time, and only an address at which the member was reached: one that
 * others cannot call would replace one that they can.
 */
export class AddressRecorder {
  readonly #setup: PlaceKeeperSetup;
  #isUnderWay = false;
  #pauseMs = lookEveryMs;
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(setup: PlaceKeeperSetup) {
    this.#setup = setup;
  }

  /** Time has passed. */
  tick(): void {
    const { clock, leads, gate } = this.#setup;
    if (this.#isUnderWay || clock.nowMs() < this.#notBeforeMs || !leads()) return;
    this.#wait(lookEveryMs);
    const command = this.#next();
    // Asking whether all members know such records costs nothing. Once they do, there is no time to lose: until a
    // place is recorded, members that have moved may know each other only through the leader.
    if (command === undefined || gate.refusal(PLACES_LEVEL) !== undefined) return;
    void this.#record(command);
  }

  #next(): PlaceMember | undefined {
    const { instanceOf } = this.#setup;
    const members = this.#setup.members();
    for (const member of members) {
      const { id } = member;
      const place = this.#newPlaceOf(member, members.length === 1);
      const instanceId = instanceOf(id);
      if (place === undefined || instanceId === undefined) continue;
      return { kind: "placeMember", nodeId: id, instanceId, ...place };
    }
    return undefined;
  }

  /** `undefined` for a member that is where it is recorded to be, as far as is known. */
  #newPlaceOf({ id, address, zone = "" }: Member, isAlone: boolean): Place | undefined {
    const place = this.#setup.announced(id);
    if (place === undefined) return undefined;
    const hasMoved = !isSameAddress(place.address, address);
    if (!hasMoved) return place.zone === zone ? undefined : place;
    return isAlone || this.#setup.isReachedAt(id, place.address) ? place : undefined;
  }

  async #record(command: PlaceMember): Promise<void> {
    const { propose, logger } = this.#setup;
    const { nodeId, address, zone } = command;
    const what = `node ${nodeId} is at ${address}${zone === "" ? "" : ` in zone ${zone}`}`;
    this.#isUnderWay = true;
    try {
      await propose(encodeSystemCommand(command));
      this.#pauseMs = lookEveryMs;
      logger.info(`recorded that ${what}`);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      logger.info(`not recorded yet that ${what}: ${error.message}`);
      this.#failed();
    } finally {
      this.#isUnderWay = false;
    }
  }

  #failed(): void {
    this.#pauseMs = Math.min(2 * this.#pauseMs, pauseMaxMs);
    this.#wait(this.#pauseMs);
  }

  #wait(ms: number): void {
    this.#notBeforeMs = this.#setup.clock.nowMs() + ms;
  }
}
