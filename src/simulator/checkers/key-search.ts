import { assertNever } from "../../base/invariant.ts";
import {
  ABSENT,
  type Action,
  type AnsweredOperation,
  type KeyHistory,
  type KeyState,
} from "./key-history.ts";
import { SetHash } from "./set-hash.ts";
import { type SupplyMode, UnansweredSupply } from "./unanswered-supply.ts";

/** The deepest point that the search reached. */
export interface Furthest {
  readonly ordered: number;
  /** The key's value at that point, formatted for display. */
  readonly state: string;
  /** The completed operations that had to come next but were not valid in that state. */
  readonly stuck: readonly AnsweredOperation[];
}

export type SearchResult =
  | { readonly kind: "ok"; readonly steps: number }
  | { readonly kind: "impossible"; readonly steps: number; readonly furthest: Furthest }
  | { readonly kind: "undecided"; readonly steps: number; readonly furthest: Furthest };

/**
 * Searches for a linearization of one key's operations, using Wing and Gong's algorithm with Lowe's
 * memoization. `stepsMax` limits the configurations visited.
 *
 * Three optimizations handle many writes with unknown outcomes. Valid read-only operations are
 * ordered immediately. A write with an unknown outcome is deferred until a result requires it. A
 * relaxed search (see `SupplyMode`) runs first, and the exact one only if that is inconclusive.
 */
export function searchKeyHistory(history: KeyHistory, stepsMax: number): SearchResult {
  const relaxed = new KeySearch(history, "relaxed");
  const first = relaxed.run(stepsMax);
  if (first.kind !== "ok" || !relaxed.overdrawn) return first;
  const second = new KeySearch(history, "exact").run(stepsMax);
  return { ...second, steps: first.steps + second.steps };
}

/** A backtracking point. */
interface Frame {
  /** The options here: an operation's index, or `~index` for an `UnansweredClass`. */
  readonly choices: readonly number[];
  next: number;
  readonly journalLength: number;
  readonly state: KeyState;
  readonly base: number;
  readonly horizon: number;
}

class KeySearch {
  readonly #history: KeyHistory;
  readonly #operations: readonly AnsweredOperation[];
  /** The writes that have a revision, in revision order. */
  readonly #byRevision: readonly number[];
  readonly #supply: UnansweredSupply;
  readonly #taken: SetHash;
  readonly #seen = new Set<string>();

  readonly #ordered: Uint8Array;
  /** The choices made so far, for backtracking. */
  readonly #journal: number[] = [];
  /** All operations before this index are already ordered. */
  #base = 0;
  #orderedCount = 0;
  #revisionsOrdered = 0;
  #state: KeyState = ABSENT;

  #candidates: number[] = [];
  /** The earliest return time among the unordered operations. */
  #horizon = 0;
  #furthest: Furthest = { ordered: -1, state: "", stuck: [] };

  constructor(history: KeyHistory, mode: SupplyMode) {
    this.#history = history;
    const operations = history.answered;
    this.#operations = operations;
    this.#byRevision = operations
      .map((_, index) => index)
      .filter((index) => operations[index]!.rev !== undefined)
      .sort((a, b) => operations[a]!.rev! - operations[b]!.rev!);
    this.#ordered = new Uint8Array(operations.length);
    const calls = history.unanswered.reduce((sum, each) => sum + each.calls.length, 0);
    this.#taken = new SetHash(operations.length + calls);
    this.#supply = new UnansweredSupply(history, mode, this.#taken, operations.length);
  }

  get overdrawn(): boolean {
    return this.#supply.overdrawn;
  }

  run(stepsMax: number): SearchResult {
    let steps = 0;
    const frames: Frame[] = [];
    this.#settle();
    while (this.#orderedCount < this.#operations.length) {
      steps += 1;
      if (steps > stepsMax) return { kind: "undecided", steps, furthest: this.#furthest };
      if (this.#isNew()) frames.push(this.#frame());
      const choice = this.#backtrack(frames);
      if (choice === undefined) return { kind: "impossible", steps, furthest: this.#furthest };
      this.#take(choice);
      this.#settle();
    }
    return { kind: "ok", steps };
  }

  /** Returns the next untried choice, and restores the state at that choice point. */
  #backtrack(frames: Frame[]): number | undefined {
    for (;;) {
      const frame = frames.at(-1);
      if (frame === undefined) return undefined;
      this.#undo(frame);
      const choice = frame.choices[frame.next];
      frame.next += 1;
      if (choice !== undefined) return choice;
      frames.pop();
    }
  }

  #isNew(): boolean {
    const name = `${this.#taken.name},${this.#state}`;
    if (this.#seen.has(name)) return false;
    this.#seen.add(name);
    return true;
  }

  #frame(): Frame {
    if (this.#orderedCount > this.#furthest.ordered) {
      this.#furthest = {
        ordered: this.#orderedCount,
        state: this.#history.values[this.#state]!,
        stuck: this.#candidates.map((index) => this.#operations[index]!),
      };
    }
    return {
      choices: this.#choices(),
      next: 0,
      journalLength: this.#journal.length,
      state: this.#state,
      base: this.#base,
      horizon: this.#horizon,
    };
  }

  /**
   * Lists the operations that are valid now, earliest return first, followed by the unknown writes
   * that would make another operation valid.
   */
  #choices(): number[] {
    const legal: number[] = [];
    const wanted: Action[] = [];
    for (const index of this.#candidates) {
      const operation = this.#operations[index]!;
      if (operation.rev !== undefined && this.#byRevision[this.#revisionsOrdered] !== index) {
        continue;
      }
      if (isValidIn(operation.action, this.#state)) legal.push(index);
      else wanted.push(operation.action);
    }
    legal.sort((a, b) => this.#operations[a]!.return - this.#operations[b]!.return);
    return [...legal, ...this.#useful(wanted).map((index) => ~index)];
  }

  /**
   * Lists the available unknown writes that make one of these actions valid, directly or by
   * starting a chain of unknown compare-and-swaps.
   */
  #useful(wanted: readonly Action[]): number[] {
    if (wanted.length === 0) return [];
    const open = this.#supply.available(this.#horizon);
    const useful: number[] = [];
    const states = new Set<KeyState>();
    for (let grew = true; grew;) {
      grew = false;
      for (const index of open) {
        const { expect, to } = this.#history.unanswered[index]!;
        if (!states.has(to) && !wanted.some((action) => isValidIn(action, to))) continue;
        open.delete(index);
        if (expect === undefined || expect === this.#state) useful.push(index);
        else if (!states.has(expect)) {
          states.add(expect);
          grew = true;
        }
      }
    }
    return useful;
  }

  /** Greedily orders all valid operations that leave the state unchanged. */
  #settle(): void {
    for (let moved = true; moved;) {
      moved = false;
      this.#scan();
      for (const index of this.#candidates) {
        const action = this.#operations[index]!.action;
        if (!changesNothing(action) || !isValidIn(action, this.#state)) continue;
        this.#take(index);
        moved = true;
      }
    }
  }

  /** Finds the candidates: operations called before any unordered operation returned. */
  #scan(): void {
    const operations = this.#operations;
    while (this.#base < operations.length && this.#ordered[this.#base] === 1) this.#base += 1;
    let horizon = Number.POSITIVE_INFINITY;
    const found: number[] = [];
    for (let index = this.#base; index < operations.length; index += 1) {
      const operation = operations[index]!;
      if (operation.call > horizon) break;
      if (this.#ordered[index] === 1) continue;
      found.push(index);
      if (operation.return < horizon) horizon = operation.return;
    }
    this.#candidates = found.filter((index) => operations[index]!.call <= horizon);
    this.#horizon = horizon;
  }

  #take(choice: number): void {
    this.#journal.push(choice);
    if (choice < 0) {
      this.#supply.use(~choice, this.#horizon);
      this.#state = this.#history.unanswered[~choice]!.to;
      return;
    }
    const operation = this.#operations[choice]!;
    this.#taken.flip(choice);
    this.#ordered[choice] = 1;
    this.#orderedCount += 1;
    if (operation.rev !== undefined) this.#revisionsOrdered += 1;
    this.#supply.markOrdered(operation.action);
    this.#state = stateAfter(operation.action, this.#state);
  }

  #undo(frame: Frame): void {
    while (this.#journal.length > frame.journalLength) {
      const choice = this.#journal.pop()!;
      if (choice < 0) {
        this.#supply.undoUse(~choice);
        continue;
      }
      const operation = this.#operations[choice]!;
      this.#taken.flip(choice);
      this.#ordered[choice] = 0;
      this.#orderedCount -= 1;
      if (operation.rev !== undefined) this.#revisionsOrdered -= 1;
      this.#supply.markUnordered(operation.action);
    }
    this.#state = frame.state;
    this.#base = frame.base;
    this.#horizon = frame.horizon;
  }
}

function isValidIn(action: Action, state: KeyState): boolean {
  switch (action.kind) {
    case "put":
      return true;
    case "get":
      return action.value === state;
    case "casSet":
      return action.expect === state;
    case "casRefused":
      return action.expect !== state;
    case "delete":
      return action.existed === undefined || action.existed === (state !== ABSENT);
    default:
      return assertNever(action);
  }
}

function changesNothing(action: Action): boolean {
  if (action.kind === "delete") return action.existed === false;
  return action.kind === "get" || action.kind === "casRefused";
}

function stateAfter(action: Action, state: KeyState): KeyState {
  if (action.kind === "put" || action.kind === "casSet") return action.to;
  return action.kind === "delete" ? ABSENT : state;
}
