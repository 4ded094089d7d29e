import type { EngineError } from "../../../../base/errors.ts";
import type { LogIndex } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../../raft/ports/storage-engine.ts";
import { AppliedConfiguration } from "./applied-configuration.ts";
import { MembershipFeed } from "./membership-feed.ts";
import { removalOf, reportedRemoval } from "./removal.ts";

export interface MembershipSetup {
  readonly identity: NodeIdentity;
  /** The configuration applied by recovery. */
  readonly configuration: MembershipConfiguration;
  readonly clock: Clock;
  readonly logger: Logger;
  /** How long a removed leader may try to transfer leadership before an election takes over. */
  readonly electionTimeoutMs: number;
}

/** Tracks the applied membership, publishes its changes, and detects this node's removal. */
export class Membership {
  readonly applied: AppliedConfiguration;
  readonly feed: MembershipFeed;
  readonly #setup: MembershipSetup;
  #removal: { readonly error: EngineError; readonly byMs: number } | undefined;

  constructor(setup: MembershipSetup) {
    this.#setup = setup;
    this.applied = new AppliedConfiguration(setup.configuration);
    this.feed = new MembershipFeed(setup.clock);
  }

  /** Called after an entry or a snapshot changes the applied configuration. */
  changed(): void {
    const { identity, clock, logger, electionTimeoutMs } = this.#setup;
    const { current } = this.applied;
    logger.info(describe(current));
    this.feed.publish(current);
    const error = removalOf(identity, current);
    if (error === undefined) return;
    this.#removal ??= { error, byMs: clock.nowMs() + electionTimeoutMs };
  }

  /**
   * Handles a peer's report that log entry `by`, which this node never received, removed this node.
   */
  told(by: LogIndex): void {
    const { identity, clock } = this.#setup;
    const error = reportedRemoval(identity, this.applied.current, by);
    if (error !== undefined) this.#removal ??= { error, byMs: clock.nowMs() };
  }

  /** Returns the removal error once the node must stop. A leader may first hand over. */
  mustEnd(isLeader: boolean): EngineError | undefined {
    if (this.#removal === undefined) return undefined;
    const { error, byMs } = this.#removal;
    return isLeader && this.#setup.clock.nowMs() < byMs ? undefined : error;
  }
}

function describe({ logId, members, outgoingVoters }: MembershipConfiguration): string {
  const voters = members.filter(({ status }) => status === "active").map(({ id }) => id);
  const learners = members.filter(({ status }) => status !== "active").map(({ id }) => id);
  const parts = [`voters ${voters.join(", ") || "none"}`];
  if (learners.length > 0) parts.push(`learners ${learners.join(", ")}`);
  if (outgoingVoters !== undefined) parts.push(`outgoing voters ${outgoingVoters.join(", ")}`);
  return `members as of entry ${logId.index}: ${parts.join("; ")}`;
}
