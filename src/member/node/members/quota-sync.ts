import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { RoomLevel } from "../../../store/kv/room/memory-quota.ts";
import type { MemorySize } from "../../../store/kv/room/store-memory.ts";

export interface QuotaSyncSetup {
  readonly self: NodeId;
  readonly store: KvStateMachine;
  /** The current configuration. */
  readonly configuration: () => MembershipConfiguration;
  /** Returns a member's last announced capacity, if any. */
  readonly announced: (id: NodeId) => MemorySize | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

const checkEveryMs = 500;

/**
 * Sets the store's quota to the smallest of any member, since every member must apply what the
 * leader admits. Every member warns when it nears the quota or the end of its disk, as any
 * of them may become the leader.
 */
export class QuotaSync {
  readonly #setup: QuotaSyncSetup;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #checkedIndex = 0;
  #loggedLevel: RoomLevel = "ample";

  constructor(setup: QuotaSyncSetup) {
    this.#setup = setup;
  }

  tick(): void {
    const { self, store, configuration, announced, clock } = this.#setup;
    const { room } = store.limits;
    const nowMs = clock.nowMs();
    if (room === undefined || nowMs - this.#checkedMs < checkEveryMs) return;
    this.#checkedMs = nowMs;
    this.#checkDisk();
    const others = configuration().members.filter(({ id }) => id !== self);
    room.shareWith(others.flatMap(({ id }) => announced(id) ?? []));
    const level = store.room?.level ?? "ample";
    if (level === this.#loggedLevel) return;
    const largest = level === "ample" ? "" : store.largestPrefixes;
    this.#log(level, largest ? `${room}; ${largest}` : String(room));
    this.#loggedLevel = level;
  }

  /** Followers admit no writes, so they measure here. An idle node with space measures nothing. */
  #checkDisk(): void {
    const { limits, lastApplied } = this.#setup.store;
    const disk = limits.room?.disk;
    if (lastApplied !== this.#checkedIndex || disk?.isFull) disk?.measure();
    this.#checkedIndex = lastApplied;
    disk?.expire();
  }

  #log(level: RoomLevel, usage: string): void {
    const { logger } = this.#setup;
    if (level === "full")
      logger.error(`the store is full and rejects writes that would grow it: ${usage}`);
    else if (level === "ample") logger.info("the store has free capacity again");
    else if (this.#loggedLevel === "full")
      logger.warn("the store accepts all writes again, but is nearly full");
    else logger.warn(`the store is nearly full: ${usage}`);
  }
}
