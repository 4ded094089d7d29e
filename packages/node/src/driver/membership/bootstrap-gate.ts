import type { EngineError, Entry, MembershipConfiguration, Term } from "@d-engine/core";

/** What is asked of a node that may not take part yet. */
export interface WaitingNode {
  term(): Term;
  /** The members as they are applied there. */
  configuration(): MembershipConfiguration;
  /** Votes for nobody in this term, nor in any before. */
  abstain(term: Term): void;
  /** Ends the node, as it must never take part. */
  expel(error: EngineError): void;
}

/**
 * Whether a node may take part in its cluster yet. As long as it may not, it neither votes nor campaigns,
 * takes no entries, and serves nobody.
 */
export interface BootstrapGate {
  /** What calls are refused with at this moment; `undefined` once it takes part. */
  readonly refusal: EngineError | undefined;
  /** The node runs. */
  begin(node: WaitingNode): void;
  /** The node has ended. */
  end(): void;
  /** These entries are in the log, committed or not. */
  logged(entries: readonly Entry[]): void;
  /** Whether a leader may take commands of clients now. */
  readonly takesCommands: boolean;
  /**
   * Resolves when it may.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, with what is missing
   */
  whenTakingCommands(timeoutMs: number): Promise<void>;
}

/** Of a node that nothing keeps from taking part. */
export const TAKES_PART: BootstrapGate = {
  refusal: undefined,
  begin: () => undefined,
  end: () => undefined,
  logged: () => undefined,
  takesCommands: true,
  whenTakingCommands: () => Promise.resolve(),
};
