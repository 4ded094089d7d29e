import { EngineError } from "../../../base/errors.ts";
import type { LazySignal } from "../../../coordination/internal/lazy-signal.ts";
import type { Scope } from "../../../coordination/internal/scopes.ts";
import type { StepOptions } from "../../api/handler-types.ts";
import { asPermanent } from "../../api/job-errors.ts";
import type { CallKind, JournalEntry, StepEntry } from "../../store/journal-entry.ts";
import { Awaited } from "./awaited.ts";
import type { StepAttempt } from "./working-steps.ts";

/** What a call or a handler returns or throws. */
export type Ended = { readonly value: unknown } | { readonly error: unknown };

/** One call of `step`, `sleep`, `waitFor`, `receive` or `children`, in one run of a handler. */
export class Call<Entry extends JournalEntry = JournalEntry> {
  readonly kind: CallKind;
  /** The name that the handler gave, and the same with a number if it has been used before. */
  readonly givenName: string;
  name: string;
  use = 1;
  readonly promise: Awaited<unknown>;
  /** The key of its entry. Empty until the journal is loaded. */
  key = "";
  entry: Entry;
  /** Whether an earlier run has stored the entry. */
  isKnown = false;
  /** Whether this run has given the call its order. */
  isFresh = false;
  /** Whether the outcome before it was the failure of children, or of a step with `attempts`. */
  followsFinalFailure = false;
  /** Whether the handler has looked for something that the replayed error lacks. */
  isMisread = false;
  /** The locks, transactions and steps that the call was made or awaited in. */
  scopes: readonly Scope[] = [];
  /** The attempt of the step whose function has made the call. */
  outer: StepAttempt | undefined;
  /** Set once the handler may get it. */
  outcome: Ended | undefined;
  /** Grows whenever the handler awaits the promise. */
  awaits = 0;
  /** Its round of `Refusals`. */
  round = 0;
  /** The signal of a step's latest attempt. */
  signal: LazySignal | undefined;
  /** The options of a step, which have not been checked if the step is only replayed. */
  options: StepOptions<unknown> | undefined;

  constructor(kind: CallKind, name: string, entry: Entry, onAwaited: (call: Call) => void) {
    this.kind = kind;
    this.givenName = this.name = name;
    this.entry = entry;
    this.promise = new Awaited(() => {
      this.awaits += 1;
      onAwaited(this);
    });
  }

  /** Whether a lock, transaction or step may be waiting for the call. The job cannot pause meanwhile. */
  get isEnclosed(): boolean {
    return this.scopes.some(({ isOpen }) => isOpen);
  }

  /** Replaces the entry, since the journal may hold the old one. */
  update(fields: Partial<Entry>): void {
    this.entry = Object.assign({}, this.entry, fields);
  }
}

export type StepCall = Call<StepEntry>;

/** The error for a misuse of steps, which a retry would only repeat. */
export function refused(message: string): EngineError {
  return asPermanent(new EngineError("INVALID_REQUEST", message));
}

/** Runs a check whose errors a retry would only repeat. */
export function refusing<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw error instanceof Error ? asPermanent(error) : error;
  }
}

export function overError(id: string): EngineError {
  const message = `the attempt at job ${JSON.stringify(id)} is over, so its steps are refused`;
  return new EngineError("LOCK_LOST", message);
}

export function pausedError(): EngineError {
  return new EngineError("LOCK_LOST", "the job has given up its slot to wait");
}
