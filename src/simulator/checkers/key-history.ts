import { compareInstants, type HistoryOperation } from "./history.ts";

/** A key's state in the search: 0 if absent, otherwise the number of its value. */
export type KeyState = number;

export const ABSENT: KeyState = 0;
/** The one state shared by all values that are never read or compared. */
export const UNSEEN: KeyState = 1;

/** An operation's effect on the state, and the states in which its result is valid. */
export type Action =
  | { readonly kind: "put"; readonly to: KeyState }
  | { readonly kind: "get"; readonly value: KeyState }
  | { readonly kind: "casSet"; readonly expect: KeyState; readonly to: KeyState }
  | { readonly kind: "casRefused"; readonly expect: KeyState }
  /** `existed` is `undefined` if the response did not say. */
  | { readonly kind: "delete"; readonly existed: boolean | undefined };

/** A completed operation. Its times are ranks: small integers in timestamp order. */
export interface AnsweredOperation {
  readonly source: HistoryOperation;
  readonly action: Action;
  readonly call: number;
  readonly return: number;
  /** The revision that this write created, if recorded. */
  readonly rev: number | undefined;
}

/** Equivalent writes with unknown outcomes. The search tries only the earliest unused one. */
export interface UnansweredClass {
  /** The required prior state, or `undefined` for an unconditional write. */
  readonly expect: KeyState | undefined;
  readonly to: KeyState;
  /** The call rank of each write in the group, ascending. */
  readonly calls: readonly number[];
}

/** All operations that may have affected one key, prepared for the search. */
export interface KeyHistory {
  readonly key: string;
  /** Sorted by call time. */
  readonly answered: readonly AnsweredOperation[];
  readonly unanswered: readonly UnansweredClass[];
  /** The value of each state, for error messages. */
  readonly values: readonly string[];
}

/** Prepares one key's operations for the search, dropping failed ones and stale reads. */
export function prepareKeyHistory(
  key: string,
  operations: readonly HistoryOperation[],
): KeyHistory {
  const relevant = operations.filter(
    (operation) => operation.status !== "fail" && !operation.stale,
  );
  const rank = rankInstants(relevant);
  const states = new StateNumbers(relevant);
  const answered: AnsweredOperation[] = [];
  const classes = new Map<
    string,
    { expect: KeyState | undefined; to: KeyState; calls: number[] }
  >();
  for (const source of relevant) {
    const call = rank.get(source.call)!;
    if (source.status === "ok") {
      const action = answeredAction(source, states);
      const writes = action.kind === "put" || action.kind === "casSet" || source.done === true;
      const rev = writes ? source.rev : undefined;
      answered.push({ source, action, call, return: rank.get(source.return!)!, rev });
      continue;
    }
    if (source.op === "get") continue;
    const to = source.op === "delete" ? ABSENT : states.of(source.value);
    const expect = source.op === "cas" ? states.of(source.expect) : undefined;
    const name = `${expect}>${to}`;
    const members = classes.get(name) ?? { expect, to, calls: [] };
    members.calls.push(call);
    classes.set(name, members);
  }
  answered.sort((a, b) => a.call - b.call || a.return - b.return);
  const unanswered = [...classes.values()];
  for (const each of unanswered) each.calls.sort((a, b) => a - b);
  return { key, answered, unanswered, values: states.values };
}

function answeredAction(source: HistoryOperation, states: StateNumbers): Action {
  switch (source.op) {
    case "put":
      return { kind: "put", to: states.of(source.value) };
    case "get":
      return { kind: "get", value: states.of(source.value) };
    case "delete":
      return { kind: "delete", existed: source.done };
    case "cas": {
      const expect = states.of(source.expect);
      if (source.done !== true) return { kind: "casRefused", expect };
      return { kind: "casSet", expect, to: states.of(source.value) };
    }
  }
}

/** Assigns state numbers to values. Those never read or compared share `UNSEEN`. */
class StateNumbers {
  readonly values: string[] = ["(absent)", "(a value that was never read)"];
  readonly #numbers = new Map<string, KeyState>();

  constructor(operations: readonly HistoryOperation[]) {
    for (const { op, value, expect, status } of operations) {
      if (op === "get" && status === "ok" && value !== undefined) this.#add(value);
      if (op === "cas" && expect !== undefined) this.#add(expect);
    }
  }

  of(value: string | undefined): KeyState {
    return value === undefined ? ABSENT : (this.#numbers.get(value) ?? UNSEEN);
  }

  #add(value: string): void {
    if (this.#numbers.has(value)) return;
    this.#numbers.set(value, this.values.length);
    this.values.push(JSON.stringify(value));
  }
}

/** Maps timestamps to their ranks, so that the search compares small integers. */
function rankInstants(
  operations: readonly HistoryOperation[],
): Map<HistoryOperation["call"], number> {
  const instants = operations.flatMap((operation) =>
    operation.return === undefined ? [operation.call] : [operation.call, operation.return],
  );
  instants.sort(compareInstants);
  const ranks = new Map<HistoryOperation["call"], number>();
  let rank = -1;
  let previous: HistoryOperation["call"] | undefined;
  for (const instant of instants) {
    // 5 and 5n are different map keys, but must get the same rank.
    if (previous === undefined || compareInstants(previous, instant) !== 0) rank += 1;
    previous = instant;
    ranks.set(instant, rank);
  }
  return ranks;
}
