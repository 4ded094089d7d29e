import type { LogIndex } from "../../base/ids.ts";
import type { Entry } from "../entry.ts";
import { changeConfiguration } from "./change-configuration.ts";
import type { MembershipConfiguration } from "./configuration.ts";

/**
 * The configurations in the retained log, in order. Each takes effect when it is appended and is
 * rolled back when it is truncated (paper §6).
 */
export class ConfigurationLog {
  /** Never empty. The first configuration predates every entry that can still be truncated. */
  #configurations: MembershipConfiguration[];

  constructor(base: MembershipConfiguration) {
    this.#configurations = [base];
  }

  /** The configuration in effect. */
  get current(): MembershipConfiguration {
    return this.#configurations[this.#configurations.length - 1]!;
  }

  /** The latest configuration at or below `index`. */
  at(index: LogIndex): MembershipConfiguration {
    const all = this.#configurations;
    for (let i = all.length - 1; i > 0; i--) if (all[i]!.logId.index <= index) return all[i]!;
    return all[0]!;
  }

  /** Processes an appended entry, and returns whether it changed the configuration. */
  append(entry: Entry): boolean {
    if (entry.payload.kind !== "config") return false;
    const { term, index } = entry;
    const next = changeConfiguration(this.current, entry.payload.change, { term, index });
    this.#configurations.push(next);
    return true;
  }

  /** Returns whether a configuration was rolled back. */
  truncateFrom(index: LogIndex): boolean {
    const all = this.#configurations;
    const before = all.length;
    while (all.length > 1 && all[all.length - 1]!.logId.index >= index) all.pop();
    return all.length < before;
  }

  /** Drops all but the latest configuration up to `index`, which must be committed. */
  compact(index: LogIndex): void {
    const all = this.#configurations;
    while (all.length > 1 && all[1]!.logId.index <= index) all.shift();
  }

  /** Starts over with the configuration of an installed snapshot. */
  reset(configuration: MembershipConfiguration): void {
    this.#configurations = [configuration];
  }
}
