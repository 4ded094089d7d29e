import type { Entry } from "../../../../raft/entry.ts";
import { changeConfiguration } from "../../../../raft/membership/change-configuration.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";

/**
 * The configuration as of the last applied entry. The core may be ahead, because it adopts a change
 * as soon as it is appended. The applied configuration is always committed, so it is the one that
 * is published and stored in snapshots.
 */
export class AppliedConfiguration {
  #current: MembershipConfiguration;

  /** `start` is the configuration of a snapshot, or the bootstrap configuration. */
  constructor(start: MembershipConfiguration) {
    this.#current = start;
  }

  get current(): MembershipConfiguration {
    return this.#current;
  }

  /**
   * Processes an applied entry and returns whether it changed the members. Entries that the current
   * configuration already includes are ignored, which happens when a snapshot overlaps the log.
   *
   * @throws InvariantViolation for a change that no leader could have proposed
   */
  follow({ term, index, payload }: Entry): boolean {
    if (payload.kind !== "config" || index <= this.#current.logId.index) return false;
    this.#current = changeConfiguration(this.#current, payload.change, { term, index });
    return true;
  }

  /** Adopts the configuration of an installed snapshot. */
  replace(configuration: MembershipConfiguration): void {
    this.#current = configuration;
  }
}
