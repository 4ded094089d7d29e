import { isEngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import type { AnnouncedPlaces } from "../driver/membership/member-addresses.ts";
import {
  encodeSystemCommand,
  type Place,
  type PlaceMember,
  placeOf,
} from "../driver/membership/system-command.ts";
import { isSameAddress } from "./member-place.ts";

export interface AddressRecorderSetup extends AnnouncedPlaces {
  /** The members of the current configuration, with their recorded addresses. */
  readonly members: () => readonly Member[];
  /** Returns a member's recorded instance ID. */
  readonly instanceOf: (id: NodeId) => string | undefined;
  /** Returns a member's recorded profile, if any. */
  readonly profileOf?: (id: NodeId) => string | undefined;
  /** Whether this node is a ready leader. */
  readonly leads: () => boolean;
  /** Proposes a command. Rejects if this node is not the leader. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const checkEveryMs = 250;
/** Upper limit of the exponential backoff after a failed proposal. */
const backoffMaxMs = 60_000;

/**
 * On the leader, writes members' new addresses (including its own) to the log, for clients and for
 * members that start later. Records one address at a time, and only if the member was reached
 * there, so that an unreachable address never replaces a working one.
 */
export class AddressRecorder {
  readonly #setup: AddressRecorderSetup;
  #inFlight = false;
  #backoffMs = checkEveryMs;
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(setup: AddressRecorderSetup) {
    this.#setup = setup;
  }

  tick(): void {
    const { clock, leads } = this.#setup;
    if (this.#inFlight || clock.nowMs() < this.#notBeforeMs || !leads()) return;
    this.#wait(checkEveryMs);
    const command = this.#next();
    if (command !== undefined) void this.#record(command);
  }

  #next(): PlaceMember | undefined {
    const { instanceOf } = this.#setup;
    const members = this.#setup.members();
    for (const member of members) {
      const { id } = member;
      const place = this.#newAddressOf(member, members.length === 1);
      const instanceId = instanceOf(id);
      if (place === undefined || instanceId === undefined) continue;
      return { kind: "placeMember", nodeId: id, instanceId, ...place };
    }
    return undefined;
  }

  /** Returns a member's new address and zone, or `undefined` if there is nothing to record. */
  #newAddressOf({ id, address, zone = "" }: Member, isAlone: boolean): Place | undefined {
    const { announced, profileOf } = this.#setup;
    const shown: Place | undefined = announced(id);
    if (shown === undefined) return undefined;
    const isNews = shown.profile !== profileOf?.(id);
    const place = placeOf(shown.address, shown.zone, shown.profile);
    const hasMoved = !isSameAddress(place.address, address);
    if (!hasMoved) return place.zone === zone && !isNews ? undefined : place;
    return isAlone || this.#setup.isReachedAt(id, place.address) ? place : undefined;
  }

  async #record(command: PlaceMember): Promise<void> {
    const { propose, logger } = this.#setup;
    const { nodeId, address, zone } = command;
    const what = `node ${nodeId} is at ${address}${zone === "" ? "" : ` in zone ${zone}`}`;
    this.#inFlight = true;
    try {
      await propose(encodeSystemCommand(command));
      this.#backoffMs = checkEveryMs;
      logger.info(`recorded that ${what}`);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      logger.info(`could not yet record that ${what}: ${error.message}`);
      this.#failed();
    } finally {
      this.#inFlight = false;
    }
  }

  #failed(): void {
    this.#backoffMs = Math.min(2 * this.#backoffMs, backoffMaxMs);
    this.#wait(this.#backoffMs);
  }

  #wait(ms: number): void {
    this.#notBeforeMs = this.#setup.clock.nowMs() + ms;
  }
}
