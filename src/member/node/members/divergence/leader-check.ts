import type { NodeId, Term } from "../../../../base/ids.ts";
import type { Message } from "../../../../raft/message.ts";
import { coversTerm, type LogSummary } from "./log-summary.ts";

export interface LeaderCheckSetup {
  readonly ownLog: () => LogSummary;
  /** Returns a member's latest summary. */
  readonly logOf: (id: NodeId) => LogSummary | undefined;
  /** Asks a member for a new summary. Never rejects. */
  readonly refresh: (id: NodeId) => Promise<unknown>;
}

/**
 * Holds back a new leader's entries until its log has been compared with this node's. The handshake
 * of an open connection may be older than a conflict. A vote request brings a new one, so only a
 * node that missed the election has to ask.
 */
export class LeaderCheck {
  readonly #setup: LeaderCheckSetup;
  #leader: NodeId | undefined;
  #term = 0 as Term;
  #isAsking = false;

  constructor(setup: LeaderCheckSetup) {
    this.#setup = setup;
  }

  admits(from: NodeId, message: Message): boolean {
    if (message.kind !== "appendEntries" && message.kind !== "installSnapshot") return true;
    const { term } = message;
    if (term === this.#term && from === this.#leader) return true;
    const { ownLog, logOf } = this.#setup;
    const own = ownLog();
    // Raft rejects the message, and tells the sender about the newer term.
    if (term < own.term) return true;
    const leader = logOf(from);
    if (leader !== undefined && !coversTerm(leader, term, own)) return this.#ask(from);
    this.#leader = from;
    this.#term = term;
    return true;
  }

  #ask(leader: NodeId): false {
    if (this.#isAsking) return false;
    this.#isAsking = true;
    void this.#setup.refresh(leader).then(() => {
      this.#isAsking = false;
    });
    return false;
  }
}
