import type { LogIndex, NodeId, Term } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { Entry, Payload } from "../entry.ts";

interface Noted {
  readonly payload: Payload;
  readonly previousTerm: Term;
}

/**
 * Checks log matching in constant time per appended entry. If every entry with a given index and
 * term has the same payload and predecessor on all nodes, then by induction two logs that agree at
 * one position agree on everything before it.
 */
export class EntryRegistry {
  readonly #noted = new Map<LogIndex, Map<Term, Noted>>();

  note(id: NodeId, { index, term, payload }: Entry, previousTerm: Term): void {
    let terms = this.#noted.get(index);
    if (terms === undefined) {
      terms = new Map();
      this.#noted.set(index, terms);
    }
    const known = terms.get(term);
    if (known === undefined) {
      terms.set(term, { payload, previousTerm });
      return;
    }
    invariant(
      known.previousTerm === previousTerm,
      () =>
        `I3: (${term}, ${index}) follows term ${previousTerm} on node ${id}, but term ` +
        `${known.previousTerm} elsewhere`,
    );
    invariant(
      samePayload(known.payload, payload),
      () => `I3: (${term}, ${index}) has a different payload on node ${id} than elsewhere`,
    );
  }
}

function samePayload(a: Payload, b: Payload): boolean {
  if (a === b) return true;
  if (a.kind === "command" && b.kind === "command") {
    const other = b.command;
    return (
      a.command === other ||
      (a.command.length === other.length && a.command.every((byte, at) => byte === other[at]))
    );
  }
  return JSON.stringify(a) === JSON.stringify(b);
}
