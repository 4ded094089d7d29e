/** A session's state apart from its outcomes. Immutable: a change creates a new object. */
export interface Session {
  /** The ID of the session's lease. */
  readonly id: number;
  /** The user that opened the session; empty for an anonymous caller or the embedding program. */
  readonly owner: string;
  /** The client has received the results up to this sequence, so they have been dropped. */
  readonly acknowledged: number;
  /** The number of stored outcomes and their accounted size. */
  readonly outcomes: number;
  readonly bytes: number;
}

/** The key of an outcome, ordered by session and then by sequence. */
export interface OutcomeKey {
  readonly session: number;
  readonly sequence: number;
}

export function compareOutcomeKeys(a: OutcomeKey, b: OutcomeKey): number {
  return a.session - b.session || a.sequence - b.sequence;
}
