import type { Clock } from "../../../../base/ports/clock.ts";
import type { Message } from "../../../../raft/message.ts";
import type { Transport } from "../../../../raft/ports/transport.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";

export interface LeaderSilenceSetup {
  readonly node: RaftNode;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly electionTimeoutMs: number;
  /** Called each time the silence makes the node contact the other members. */
  readonly onLeaderSilence?: (() => void) | undefined;
}

/** How many election timeouts of silence to allow. Even an unlucky election takes less time. */
const silentTimeouts = 5;

/**
 * Makes a node contact the other members when it has not heard from a leader for a long time. A
 * leader keeps notifying a removed node of its removal for only one election timeout. A learner
 * that was down during that time would otherwise wait forever, because learners never initiate
 * calls.
 */
export class LeaderSilence {
  readonly #setup: LeaderSilenceSetup;
  #sinceMs: number;
  #heardMs: number;

  constructor(setup: LeaderSilenceSetup) {
    this.#setup = setup;
    this.#sinceMs = setup.clock.nowMs();
    this.#heardMs = this.#sinceMs;
  }

  /** Time since this node, voter or learner, last heard from a leader. 0 on the leader. */
  get leaderMs(): number {
    return this.#setup.clock.nowMs() - this.#heardMs;
  }

  received({ kind }: Message): void {
    if (kind === "appendEntries" || kind === "installSnapshot") this.#heard();
  }

  /** Called periodically. Contacts the members once per `silentTimeouts` election timeouts. */
  review(): void {
    const { node, transport, clock, electionTimeoutMs, onLeaderSilence } = this.#setup;
    if (node.isLeader) this.#heard();
    if (clock.nowMs() - this.#sinceMs < silentTimeouts * electionTimeoutMs) return;
    this.#begin();
    transport.greetMembers?.();
    onLeaderSilence?.();
  }

  #heard(): void {
    this.#begin();
    this.#heardMs = this.#sinceMs;
  }

  #begin(): void {
    this.#sinceMs = this.#setup.clock.nowMs();
  }
}
