import type { JournalEntry } from "../../store/journal-entry.ts";
import { type Call, refused } from "./call.ts";

/**
 * Gives the calls of one run their names. A name that is used again gets a number, as in `charge:2`. A replay
 * must give each call the same number, so the number may depend only on the order of the journal.
 */
export class CallNames {
  readonly #entries: ReadonlyMap<string, JournalEntry>;
  /** The names with their numbers that calls hold. */
  readonly #taken = new Set<string>();
  /** By given name. V8 would reallocate a set each time that it became empty. */
  readonly #isOpen = new Map<string, boolean>();
  /** The number that the last finished call with each repeated name had. Steps keep their own. */
  readonly #uses = new Map<string, number>();

  constructor(entries: ReadonlyMap<string, JournalEntry>) {
    this.#entries = entries;
  }

  /** @throws EngineError `INVALID_REQUEST` if a replay could give the call another name */
  take(call: Call, open: ReadonlySet<Call>): void {
    const { givenName, kind, entry, outer } = call;
    if (this.#isOpen.get(givenName))
      throw usedTwice(call, "by two open calls; give calls that run side by side their own names");
    let use = ((outer === undefined ? this.#uses : outer.uses)?.get(givenName) ?? 0) + 1;
    while (!this.#isFree(call, numbered(givenName, use))) use += 1;
    if (use > 1 && kind === "signal")
      throw usedTwice(call, "although a job gets each signal once; use post and receive");
    // Work outside of steps decides which of two branches gets here first.
    if (use > 1 && entry.isConcurrent && entry.lagMs !== undefined && hasBranches(call, open))
      throw usedTwice(call, "beside other calls and after other work; put an index in the name");
    call.name = numbered(givenName, use);
    call.use = use;
    this.#taken.add(call.name);
    this.#isOpen.set(givenName, true);
  }

  /** Called when the handler gets a call's outcome. */
  release({ givenName, name, use, entry, outer }: Call): void {
    this.#isOpen.set(givenName, false);
    // A step without `attempts` that has failed keeps its name, and with that its idempotency key.
    const isFinished = entry.kind !== "failure" && entry.order !== undefined;
    // An outer step that is tried again must find the calls of its last attempt.
    if (!isFinished || outer !== undefined) this.#taken.delete(name);
    if (!isFinished || (use === 1 && outer === undefined)) return;
    if (outer === undefined) return void this.#uses.set(givenName, use);
    outer.uses ??= new Map();
    outer.uses.set(givenName, use);
  }

  /** A stored call inside another step belongs to that step, unless a deploy has removed the step. */
  #isFree({ kind, entry, outer }: Call, name: string): boolean {
    if (this.#taken.has(name)) return false;
    const stored = this.#entries.get(`${kind}/${name}`);
    if (stored?.within === undefined) return true;
    if (stored.within === entry.within)
      return (stored.parent ?? outer!.call.name) === outer!.call.name;
    return !this.#taken.has(stored.within) && !this.#entries.has(`step/${stored.within}`);
  }
}

/** A call that has lost a race may stay open for the rest of the job, but no function continues after it. */
function hasBranches(call: Call, open: ReadonlySet<Call>): boolean {
  return [...open].some((other) => other !== call && other.promise.resumesFunction);
}

function numbered(name: string, use: number): string {
  return use === 1 ? name : `${name}:${use}`;
}

function usedTwice({ givenName }: Call, why: string): Error {
  return refused(`the step name ${JSON.stringify(givenName)} is used twice, ${why}`);
}
