import { invariant } from "../../../base/invariant.ts";
import type { SessionMark } from "../../../wire/codec/kv-command.ts";
import { BTree } from "../btree.ts";
import type { WriteOutcome, WriteRefusal } from "../write-outcome.ts";
import { SESSION_BYTES_MAX, SESSION_OUTCOMES_MAX, SESSIONS_BYTES_MAX } from "./bounds.ts";
import { HeldSession, type Session } from "./held-session.ts";
import { recallOutcome, type StoredOutcome, storeOutcome } from "./stored-outcome.ts";

/** How to handle a command that was sent within an exactly-once session. */
export type Admission =
  | { readonly kind: "execute" }
  /** The command was already executed, with this outcome. */
  | { readonly kind: "repeat"; readonly outcome: WriteOutcome }
  | { readonly kind: "refuse"; readonly refusal: WriteRefusal };

const EXECUTE: Admission = { kind: "execute" };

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
 * A session starts and ends with its lease. The tree is copy-on-write, and so is each session: its
 * first change after a view copies it. A view therefore takes microseconds, and a write usually
 * leaves the tree alone.
 */
export class SessionTable {
  readonly #sessions = new BTree<number, HeldSession>(undefined, compareIds);
  /** The number of views taken. Sessions from an earlier epoch are shared with a view. */
  #epoch = 0;
  /** The session that `#writable` returned last, while it is in the tree and not shared. */
  #recent: HeldSession | undefined;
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
    const isNew = this.#sessions.set(id, new HeldSession({ id, owner, acknowledged }, this.#epoch));
    invariant(isNew, () => `session ${id} was started twice`);
  }

  /** Removes a lease's session when the lease ends. Does nothing if the lease is not a session. */
  end(id: number): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#bytes -= session.bytes;
    this.#recent = undefined;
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
    const session = this.#writable(mark.id);
    // A user must not read another user's results or use up that session's sequence numbers.
    const isOthers = owner !== undefined && session?.owner !== owner;
    if (session === undefined || isOthers) {
      return refuse("SESSION_EXPIRED", unknownSession(mark.id));
    }
    this.#bytes -= session.acknowledge(mark.acknowledged);
    if (mark.sequence <= session.acknowledged) {
      return refuse("INVALID_REQUEST", alreadyAcknowledged(mark, session));
    }
    const stored = session.find(mark.sequence);
    if (stored !== undefined) return { kind: "repeat", outcome: recallOutcome(stored) };
    const full = this.#fullness(session);
    return full === undefined ? EXECUTE : refuse("RATE_LIMITED", full);
  }

  /**
   * Stores the outcome of the command that was just admitted, including a refusal, so that a retry
   * gets the same result. Does nothing if the command ended its own session.
   */
  record(mark: SessionMark, outcome: WriteOutcome): void {
    if (this.#writable(mark.id) === undefined) return;
    this.add(mark.id, mark.sequence, storeOutcome(outcome));
  }

  /** Adds an encoded outcome. Used by `record` and by restores. */
  add(id: number, sequence: number, stored: StoredOutcome): void {
    const session = this.#writable(id);
    invariant(
      session !== undefined && sequence > session.acknowledged,
      () => `outcome ${sequence} of session ${id} has no session or is already acknowledged`,
    );
    this.#bytes += session.add(sequence, stored);
  }

  /** Returns an immutable view of the sessions. */
  view(): SessionView {
    const sessions = this.#sessions.clone();
    this.#epoch += 1;
    this.#recent = undefined;
    return {
      sessions: () => sessions.values(),
      outcomes: (session) => sessions.get(session)?.entries() ?? [],
    };
  }

  /** Returns a session that no view shares, so that it may be changed. */
  #writable(id: number): HeldSession | undefined {
    if (this.#recent?.id === id) return this.#recent;
    let session = this.#sessions.get(id);
    if (session !== undefined && !session.isOf(this.#epoch)) {
      session = session.copyFor(this.#epoch);
      this.#sessions.set(id, session);
    }
    this.#recent = session;
    return session;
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
