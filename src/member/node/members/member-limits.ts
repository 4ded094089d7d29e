import type { NodeId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { type CommandLimit, commandBytesWithin } from "../driver/writes/command-size.ts";
import {
  type AnnouncedLimits,
  SHARED_LIMIT_NAMES,
  SHARED_LIMITS,
  type SharedLimit,
} from "./announced-limits.ts";

export interface MemberLimitsSetup {
  readonly self: NodeId;
  readonly own: AnnouncedLimits;
  /** Returns the limits from a member's last handshake, if any. */
  readonly announced: (id: NodeId) => AnnouncedLimits | undefined;
  readonly logger: Logger;
}

/** The limits that other members have set lower than this node. */
export type LowerLimits = Partial<Record<SharedLimit, { value: number; setBy: NodeId }>>;

interface Announcement {
  readonly id: NodeId;
  readonly limits: AnnouncedLimits;
}

/**
 * Finds the smallest value of each limit among the members, and reports the limits that differ
 * (rule: member-limits). The leader admits writes within the smallest values, so that a write does
 * not succeed or fail depending on who leads. A member that is down counts with the limits that
 * this process last heard from it. A member that has announced none does not count.
 */
export class MemberLimits {
  readonly #setup: MemberLimitsSetup;
  #command: CommandLimit;
  #lower: LowerLimits = {};
  #differences: readonly string[] = [];
  /** Called after `lower` may have changed. */
  onChange: (() => void) | undefined;

  constructor(setup: MemberLimitsSetup) {
    this.#setup = setup;
    this.#command = { bytesMax: commandBytesWithin(setup.own), setBy: undefined };
  }

  get command(): CommandLimit {
    return this.#command;
  }

  get lower(): LowerLimits {
    return this.#lower;
  }

  /** One message for each limit that differs. Members that know the same use the same words. */
  get differences(): readonly string[] {
    return this.#differences;
  }

  /** Call this after each handshake and each membership change. */
  review(members: readonly { readonly id: NodeId }[]): void {
    const { self, own, announced } = this.#setup;
    const others = members
      .filter(({ id }) => id !== self)
      .map(({ id }) => ({ id, limits: announced(id) ?? {} }));
    // This node comes first, so that another member is named only for a smaller value.
    const all = [{ id: self, limits: own }, ...others];
    const tightest = smallest(all, commandBytesWithin);
    const setBy = tightest.setBy === self ? undefined : tightest.setBy;
    this.#command = { bytesMax: tightest.value, setBy };
    this.#lower = {};
    for (const name of SHARED_LIMIT_NAMES) {
      const found = smallest(all, (limits) => limits[name] ?? Number.POSITIVE_INFINITY);
      if (found.setBy !== self) this.#lower[name] = found;
    }
    this.#report(SHARED_LIMIT_NAMES.flatMap((name) => differenceIn(name, all)));
    this.onChange?.();
  }

  #report(differences: readonly string[]): void {
    const { logger } = this.#setup;
    const before = this.#differences;
    this.#differences = differences;
    for (const line of differences) if (!before.includes(line)) logger.warn(line);
    if (before.length > 0 && differences.length === 0) {
      logger.info("all members have the same limits again");
    }
  }
}

/** Returns the smallest value, and the first member that has it. */
function smallest(all: readonly Announcement[], read: (limits: AnnouncedLimits) => number) {
  return all
    .map(({ id, limits }) => ({ value: read(limits), setBy: id }))
    .reduce((least, next) => (next.value < least.value ? next : least));
}

function differenceIn(name: SharedLimit, all: readonly Announcement[]): string[] {
  const idsByValue = new Map<number, NodeId[]>();
  for (const { id, limits } of [...all].sort((a, b) => a.id - b.id)) {
    const value = limits[name];
    if (value !== undefined) idsByValue.set(value, [...(idsByValue.get(value) ?? []), id]);
  }
  if (idsByValue.size < 2) return [];
  const values = [...idsByValue]
    .sort(([a], [b]) => a - b)
    .map(([value, ids]) => `${value} on ${ids.length > 1 ? "nodes" : "node"} ${ids.join(", ")}`);
  return [
    `${SHARED_LIMITS[name]} differs between members (${values.join("; ")}); the smallest ` +
      "value limits writes until all members have the same",
  ];
}
