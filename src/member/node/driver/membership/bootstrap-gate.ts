import type { EngineError } from "../../../../base/errors.ts";
import type { LogId, NodeId, Term } from "../../../../base/ids.ts";
import type { Entry } from "../../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { Message } from "../../../../raft/message.ts";

/** The operations that a `BootstrapGate` needs from its node. */
export interface WaitingNode {
  term(): Term;
  /** Returns the node's applied configuration. */
  configuration(): MembershipConfiguration;
  /**
   * Prevents the node from voting up to this term, for a log that is behind `logFloor` and, if a
   * peer has entries, for an empty log.
   */
  abstain(term: Term, peerHasEntries: boolean, logFloor?: LogId): void;
  /** Stops a node that must never participate in the cluster. */
  expel(error: EngineError): void;
}

/**
 * Decides whether a node may participate in its cluster yet. Until then, the node does not vote,
 * campaign, accept entries or serve requests.
 */
export interface BootstrapGate {
  /** The error that calls are rejected with, or `undefined` once the node participates. */
  readonly refusal: EngineError | undefined;
  /** Set while the node participates, but must not serve its data to clients. */
  readonly dispute?: EngineError | undefined;
  /** Whether this message from a peer is dropped. @defaultValue false */
  ignores?(peer: NodeId, message: Message): boolean;
  /** Called when the node has started. */
  begin(node: WaitingNode): void;
  /** Called when the node has stopped. */
  end(): void;
  /** Called with entries added to the log, committed or not. */
  logged(entries: readonly Entry[]): void;
  /** Whether a leader may accept client writes now. */
  readonly takesCommands: boolean;
  /**
   * Resolves once a leader may accept client writes.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, stating what is missing
   */
  whenTakingCommands(timeoutMs: number): Promise<void>;
}

/** A gate that is always open. */
export const OPEN_GATE: BootstrapGate = {
  refusal: undefined,
  begin: () => undefined,
  end: () => undefined,
  logged: () => undefined,
  takesCommands: true,
  whenTakingCommands: () => Promise.resolve(),
};
