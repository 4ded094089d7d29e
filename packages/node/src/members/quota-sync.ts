import type { Clock, Logger, MembershipConfiguration, NodeId } from "@d-engine/core";
import type { KvStateMachine, MemorySize, RoomLevel } from "@d-engine/kv";

export interface RoomKeeperSetup {
  readonly self: NodeId;
  readonly store: KvStateMachine;
  /** The members in effect. */
  readonly configuration: () => MembershipConfiguration;
  /** What a member announced when it was met last; `undefined`: it never was, or is older. */
  readonly announced: (id: NodeId) => MemorySize | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

const lookEveryMs = 500;

/**
 * Keeps the limit of the store at what the member with the least memory can hold: whoever leads admits
 * what all of them have to apply. Says when the store comes near to it, on every member, as each may
 * lead next.
 */
export class QuotaSync {
  readonly #setup: RoomKeeperSetup;
  #lookedMs = Number.NEGATIVE_INFINITY;
  #told: RoomLevel = "ample";

  constructor(setup: RoomKeeperSetup) {
    this.#setup = setup;
  }

  /** Time has passed. */
  tick(): void {
    const { self, store, configuration, announced, clock } = this.#setup;
    const { room } = store.limits;
    const nowMs = clock.nowMs();
    if (room === undefined || nowMs - this.#lookedMs < lookEveryMs) return;
    this.#lookedMs = nowMs;
    const others = configuration().members.filter(({ id }) => id !== self);
    room.shareWith(others.flatMap(({ id }) => announced(id) ?? []));
    const level = store.room?.level ?? "ample";
    if (level !== this.#told) this.#tell(level, String(room));
    this.#told = level;
  }

  #tell(level: RoomLevel, standing: string): void {
    const { logger } = this.#setup;
    if (level === "full")
      logger.error(`the store is full and refuses what adds to it: ${standing}`);
    else if (level === "ample") logger.info("the store has room again");
    else if (this.#told === "full")
      logger.warn("the store takes everything again, but is nearly full");
    else logger.warn(`the store is nearly full: ${standing}`);
  }
}
