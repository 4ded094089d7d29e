import type { SessionMark } from "@d-engine/codec";
import { invariant } from "@d-engine/core";
import { BTree } from "../btree.js";
import type { WriteOutcome, WriteRefusal } from "../write-outcome.js";
import { SESSION_BYTES_MAX, SESSION_OUTCOMES_MAX, SESSIONS_BYTES_MAX } from "./bounds.js";
import { outcomeBytes, recallOutcome, type StoredOutcome, storeOutcome } from "./stored-outcome.js";

/** How to handle a command that was sent within an exactly-once session. */
export type Admission =
  | { readonly kind: "execute" }
  /** The command was already executed, with this outcome. */
  | { readonly kind: "repeat"; readonly outcome: WriteOutcome }
  | { readonly kind: "refuse"; readonly refusal: WriteRefusal };

/** An immutable view of the sessions. */
export interface SessionView {
  /** All sessions in ID order. */
  sessions(): Iterable<Session>;
  /** One session's outcomes in sequence order. */
  outcomes(session: number): Iterable<readonly [sequence: number, stored: StoredOutcome]>;
}

/**
 * Stores the outcomes of writes that clients may still retry, so that each is applied once
 * (rule: exactly-once-sessions). Every outcome above a session's acknowledged sequence number is
 * kept, not just the highest one, because writes may be applied out of order.
 *
 * A session starts and ends with its lease. Both trees are copy-on-write with immutable values, so
 * a view takes microseconds.
 */
export class SessionTable {
  readonly #sessions = new BTree<number, Session>(undefined, compareIds);
  readonly #outcomes = new BTree<OutcomeKey, StoredOutcome>(undefined, compareOutcomeKeys);
  #bytes = 0;

  get size(): number {
    return this.#sessions.size;
  }

  /** Total size of all stored outcomes, as counted toward the limits. */
  get bytes(): number {
    return this.#bytes;
  }

  get(id: number): Session | undefined {
    return this.#sessions.get(id);
  }

  /** Adds a session with no outcomes, for a new lease or from a snapshot. */
  begin(id: number, acknowledged = 0, owner = ""): void {
    const isNew = this.#sessions.set(id, { id, owner, acknowledged, outcomes: 0, bytes: 0 });
    invariant(isNew, () => `session ${id} was started twice`);
  }

  /** Removes a lease's session when the lease ends. Does nothing if the lease is not a session. */
  end(id: number): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#drop(session, Number.MAX_SAFE_INTEGER);
    this.#sessions.delete(id);
  }

  /**
   * Decides how to handle a command before it runs, and drops the results that `mark` acknowledges.
   * With authentication on, the session must belong to `owner`. The caller must call `record` if,
   * and only if, it then executes the command.
   *
   * A `RATE_LIMITED` refusal comes only from this method, never from executing a command. It is not
   * final: it cannot be stored, so a retry of the same write may still execute.
   */
  admit(mark: SessionMark, owner?: string): Admission {
    const known = this.#sessions.get(mark.id);
    // A user must not read another user's results or use up that session's sequence numbers.
    const isOthers = owner !== undefined && known?.owner !== owner;
    if (known === undefined || isOthers) return refuse("SESSION_EXPIRED", unknownSession(mark.id));
    const session = this.#acknowledge(known, mark.acknowledged);
    if (mark.sequence <= session.acknowledged) {
      return refuse("INVALID_REQUEST", alreadyAcknowledged(mark, session));
    }
    const stored = this.#outcomes.get(outcomeKeyOf(mark));
    if (stored !== undefined) return { kind: "repeat", outcome: recallOutcome(stored) };
    const full = this.#fullness(session);
    return full === undefined ? { kind: "execute" } : refuse("RATE_LIMITED", full);
  }

  /**
   * Stores the outcome of the command that was just admitted, including a refusal, so that a retry
   * gets the same result. Does nothing if the command ended its own session.
   */
  record(mark: SessionMark, outcome: WriteOutcome): void {
    if (this.#sessions.get(mark.id) === undefined) return;
    this.add(mark.id, mark.sequence, storeOutcome(outcome));
  }

  /** Adds an encoded outcome. Used by `record` and by restores. */
  add(id: number, sequence: number, stored: StoredOutcome): void {
    const session = this.#sessions.get(id);
    invariant(
      session !== undefined && sequence > session.acknowledged,
      () => `outcome ${sequence} of session ${id} has no session or is already acknowledged`,
    );
    const isNew = this.#outcomes.set({ session: id, sequence }, stored);
    invariant(isNew, () => `write ${sequence} of session ${id} was executed twice`);
    this.#change(session, session.acknowledged, 1, outcomeBytes(stored));
  }

  /** Returns an immutable view of the sessions. */
  view(): SessionView {
    const sessions = this.#sessions.clone();
    const outcomes = this.#outcomes.clone();
    return {
      sessions: () => sessions.values(),
      outcomes: (session) => outcomesOf(outcomes, session),
    };
  }

  #acknowledge(session: Session, acknowledged: number): Session {
    if (acknowledged <= session.acknowledged) return session;
    return this.#drop(session, acknowledged);
  }

  /** Drops the outcomes up to `acknowledged`. */
  #drop(session: Session, acknowledged: number): Session {
    const places: OutcomeKey[] = [];
    let bytes = 0;
    for (const [place, stored] of this.#outcomes.entries({ session: session.id, sequence: 0 })) {
      if (place.session !== session.id || place.sequence > acknowledged) break;
      places.push(place);
      bytes += outcomeBytes(stored);
    }
    for (const place of places) this.#outcomes.delete(place);
    return this.#change(session, acknowledged, -places.length, -bytes);
  }

  #change(session: Session, acknowledged: number, outcomes: number, bytes: number): Session {
    this.#bytes += bytes;
    const changed = {
      id: session.id,
      owner: session.owner,
      acknowledged,
      outcomes: session.outcomes + outcomes,
      bytes: session.bytes + bytes,
    };
    this.#sessions.set(session.id, changed);
    return changed;
  }

  /** Returns why no more outcomes can be stored for the session, or `undefined` if they can. */
  #fullness({ id, outcomes, bytes }: Session): string | undefined {
    const wayOut = "acknowledge some in the next write's mark, or end the session";
    if (outcomes >= SESSION_OUTCOMES_MAX || bytes >= SESSION_BYTES_MAX) {
      return (
        `session ${id} has ${outcomes} unacknowledged results of ${bytes} bytes, and the ` +
        `limits are ${SESSION_OUTCOMES_MAX} results and ${SESSION_BYTES_MAX} bytes; ${wayOut}`
      );
    }
    if (this.#bytes < SESSIONS_BYTES_MAX) return undefined;
    return (
      `the ${this.size} sessions hold ${this.#bytes} bytes of unacknowledged results, and ` +
      `the limit is ${SESSIONS_BYTES_MAX}; ${wayOut}`
    );
  }
}

function* outcomesOf(
  tree: BTree<OutcomeKey, StoredOutcome>,
  session: number,
): Generator<readonly [number, StoredOutcome]> {
  for (const [place, stored] of tree.entries({ session, sequence: 0 })) {
    if (place.session !== session) return;
    yield [place.sequence, stored];
  }
}

function outcomeKeyOf(mark: SessionMark): OutcomeKey {
  return { session: mark.id, sequence: mark.sequence };
}

function refuse(code: WriteRefusal["code"], message: string): Admission {
  return { kind: "refuse", refusal: { code, message } };
}

function unknownSession(id: number): string {
  return (
    `session ${id} does not exist: it was never opened or has ended; it is no longer known ` +
    "whether its earlier writes took effect, so read first, then open a new session"
  );
}

function alreadyAcknowledged(mark: SessionMark, session: Session): string {
  return (
    `write ${mark.sequence} of session ${mark.id} arrived after its result was ` +
    `acknowledged (up to ${session.acknowledged}); give each write a unique, higher ` +
    "sequence number"
  );
}

function compareIds(a: number, b: number): number {
  return a - b;
}

/** A session's state apart from its outcomes. Immutable: a change creates a new object. */
interface Session {
  /** The ID of the session's lease. */
  readonly id: number;
  /** The user that opened the session; empty for an anonymous caller or the embedding program. */
  readonly owner: string;
  /** The client has received the results up to this sequence number, so they have been dropped. */
  readonly acknowledged: number;
  /** The number of stored outcomes, and their size as counted toward the limits. */
  readonly outcomes: number;
  readonly bytes: number;
}

/** The key of an outcome, ordered by session and then by sequence. */
interface OutcomeKey {
  readonly session: number;
  readonly sequence: number;
}

function compareOutcomeKeys(a: OutcomeKey, b: OutcomeKey): number {
  return a.session - b.session || a.sequence - b.sequence;
}
