import { InvariantViolation } from "../../../base/invariant.ts";
import { outcomeBytes, type StoredOutcome } from "./stored-outcome.ts";

/** A session's state apart from its outcomes. */
export interface Session {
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

type Kept = readonly [sequence: number, stored: StoredOutcome];

/** A session with its outcomes. `SessionTable` changes it only during the epoch that created it. */
export class HeldSession implements Session {
  readonly id: number;
  readonly owner: string;
  acknowledged: number;
  outcomes = 0;
  bytes = 0;
  readonly #epoch: number;
  /** Sorted by sequence number. A new outcome nearly always belongs at the end. */
  #kept: Kept[] = [];

  constructor(start: Pick<Session, "id" | "owner" | "acknowledged">, epoch: number) {
    this.id = start.id;
    this.owner = start.owner;
    this.acknowledged = start.acknowledged;
    this.#epoch = epoch;
  }

  isOf(epoch: number): boolean {
    return this.#epoch === epoch;
  }

  copyFor(epoch: number): HeldSession {
    const copy = new HeldSession(this, epoch);
    copy.outcomes = this.outcomes;
    copy.bytes = this.bytes;
    copy.#kept = this.#kept.slice();
    return copy;
  }

  entries(): Iterable<Kept> {
    return this.#kept;
  }

  find(sequence: number): StoredOutcome | undefined {
    const kept = this.#kept[this.#placeOf(sequence)];
    return kept?.[0] === sequence ? kept[1] : undefined;
  }

  /** Returns the number of bytes added. */
  add(sequence: number, stored: StoredOutcome): number {
    const at = this.#placeOf(sequence);
    if (this.#kept[at]?.[0] === sequence) {
      throw new InvariantViolation(`write ${sequence} of session ${this.id} was executed twice`);
    }
    if (at === this.#kept.length) this.#kept.push([sequence, stored]);
    else this.#kept.splice(at, 0, [sequence, stored]);
    const bytes = outcomeBytes(stored);
    this.outcomes += 1;
    this.bytes += bytes;
    return bytes;
  }

  /** Drops the outcomes up to `sequence`, and returns the number of bytes freed. */
  acknowledge(sequence: number): number {
    if (sequence <= this.acknowledged) return 0;
    const kept = this.#kept;
    let bytes = 0;
    while (kept.length > 0 && kept[0]![0] <= sequence) bytes += outcomeBytes(kept.shift()![1]);
    this.acknowledged = sequence;
    this.outcomes = kept.length;
    this.bytes -= bytes;
    return bytes;
  }

  /** Returns the index of the first outcome at or above `sequence`. */
  #placeOf(sequence: number): number {
    let at = this.#kept.length;
    while (at > 0 && this.#kept[at - 1]![0] >= sequence) at--;
    return at;
  }
}
