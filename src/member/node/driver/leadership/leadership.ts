import type { LeaderHint } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { LeaderInfo } from "../../../../client/api/client-types.ts";
import type { RoleChange } from "../../../../raft/effects.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import type { MemberAddresses } from "../membership/member-addresses.ts";
import type { Counters } from "../metrics/metrics.ts";
import type { DriverObserver } from "../observer.ts";
import type { LeaderTracker } from "./leader-tracker.ts";
import { RoleLog } from "./role-log.ts";

export interface LeadershipSetup {
  readonly node: RaftNode;
  readonly logger: Logger;
  readonly counters: Counters;
  readonly observer?: DriverObserver | undefined;
}

/** Reports a new leader to the tracker and the logger once that leader can serve. */
export class Leadership {
  readonly #node: RaftNode;
  readonly #tracker: LeaderTracker;
  readonly #setup: LeadershipSetup;
  readonly #log: RoleLog;
  /** The most recent leader, kept even while there is none. */
  #lastLeader: LeaderInfo | undefined;
  /** True while this node is leader but has not applied its no-op. Rechecked on each step. */
  #becomingReady = false;

  constructor(tracker: LeaderTracker, setup: LeadershipSetup) {
    this.#node = setup.node;
    this.#tracker = tracker;
    this.#setup = setup;
    this.#log = new RoleLog(setup.node.status().id, setup.logger);
  }

  roleChanged(change: RoleChange): void {
    this.#becomingReady = change.role === "leader";
    this.#log.changed(change);
    this.#setup.observer?.roleChanged(change);
    this.#update();
  }

  stepped(): void {
    if (this.#becomingReady) this.#update();
  }

  #update(): void {
    const leader = this.#usable();
    if (leader !== undefined && leader.term !== this.#lastLeader?.term) {
      this.#lastLeader = leader;
      this.#setup.counters.leaderChanges += 1;
    }
    this.#tracker.update(leader);
  }

  /** Returns the known leader. This node qualifies only after applying its no-op entry. */
  #usable(): LeaderInfo | undefined {
    const { leaderId, term } = this.#node;
    if (leaderId === undefined) return undefined;
    if (this.#node.isLeader) {
      if (!this.#node.status().leaderReady) return undefined;
      this.#becomingReady = false;
    }
    return { leaderId, term };
  }
}

/** Returns the leader's ID and address, if the node knows them. */
export function leaderHintOf(node: RaftNode, places: MemberAddresses): LeaderHint | undefined {
  const { leaderId, configuration } = node;
  if (leaderId === undefined) return undefined;
  const member = places.shown(configuration).members.find(({ id }) => id === leaderId);
  return { leaderId, address: member?.address ?? "" };
}
