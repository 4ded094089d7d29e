/*
 * The journal of a job, under `step/ID/`:
 *
 *   cancel          the time of a graceful cancellation
 *   log/KIND/NAME   a `JournalEntry`, which only the job's worker and `retry` write
 *   log/guard/      the name of the step that a replay must reach before it starts a new one
 *   log/undo/NAME   an `UndoEntry`
 *   mail/INDEX      a message; see mailbox.ts
 *   own/KIND/NAME   a `StoredStep`: what has happened, whether or not the handler has seen it
 *   own/undo/NAME   an undo that has succeeded
 *   result/…        the results of children; see family.ts
 *
 * A step that has succeeded has its entry inside its `StoredStep`, so that it costs one put. That entry
 * overrides the one under `log/`. The failure of a step without `attempts` is `log/failure/N/NAME`,
 * because the handler may use the name again.
 *
 * 0.4.0 wrote only `own/` and `result/`. A run gives those outcomes their entries as it reaches them.
 */

/** See `Journal.guard`. */
export const GUARD_KEY = "guard/";

/** The JSON of a result, a signal or a message. With its envelope it fits in a default value. */
export const RESULT_BYTES_MAX = 1_000_000;

export type CallKind = "step" | "sleep" | "signal" | "message" | "children";

/** The value of a key under `own/` or `mail/`. */
export interface StoredStep {
  /** When a step, signal or message got its value, or a wait for a signal timed out. */
  readonly at?: number;
  readonly result?: unknown;
  /** The deadline of a wait that the handler has reached. */
  readonly until?: number;
  /** Written by 0.4.0: a time at which a signal had not come. The signal must count as later. */
  readonly openAt?: number;
  /** When the handler reached the step. */
  readonly since?: number | undefined;
  /** The number of children, and their queue. */
  readonly count?: number;
  readonly queue?: string;
}

/** What a step's function has thrown: an error, or another value. */
export type StoredError =
  | {
      readonly name: string;
      readonly message: string;
      readonly stack?: string | undefined;
      readonly fields?: object | undefined;
      /** Whether the error had a class of its own, or fields that are not plain. */
      readonly isLossy?: true | undefined;
      /** The names of its class and of that class's ancestors, up to `Error`. */
      readonly classes?: readonly string[] | undefined;
      readonly cause?: StoredError | undefined;
    }
  | { readonly value?: unknown };

/**
 * One call of the handler. Its `kind` is not stored, because its key starts with it. The other fields keep
 * the names under which releases have stored them.
 */
export type JournalEntry = StepEntry | WaitEntry | ChildrenEntry;

/** The position of a call among the others, which a replay must reproduce. */
export interface CallFields {
  /** The position of the outcome in the journal, from 1. There may be gaps. Unset while the call is open. */
  readonly order?: number | undefined;
  /** The `order` of the last outcome before the call, or 0. Unset if `retry` has forgotten the call. */
  readonly after?: number | undefined;
  /** Set if the handler did other asynchronous work before the call: about how long that took. */
  readonly lagMs?: number | undefined;
  /** Whether other calls were open at the same time. */
  readonly isConcurrent?: true | undefined;
  /** Whether a deploy has put the call ahead of stored ones. */
  readonly isInserted?: true | undefined;
  /** The outermost step whose function made the call. A replay skips the call with that step. */
  readonly within?: string | undefined;
  /** The innermost such step. 0.5.0 did not store it. */
  readonly parent?: string | undefined;
  /** When the call began and ended. */
  readonly since?: number | undefined;
  readonly at?: number | undefined;
  /** Set if the outcome is an exception. */
  readonly threw?: "failure" | "cancellation" | undefined;
}

/** A call of `step`. Its kind is `failure` once it has failed without the option `attempts`. */
export interface StepEntry extends CallFields {
  readonly kind: "step" | "failure";
  /** The number of attempts that have failed, the last error, and the end of the backoff. */
  readonly failures?: number | undefined;
  readonly error?: StoredError | undefined;
  readonly until?: number | undefined;
  /** The `order` of a failure that was cleared because it left the handler. */
  readonly clearedOrder?: number | undefined;
  /** Those failures, if the job has an `undo`. The steps in a `catch` block may have one too. */
  readonly cleared?: { readonly error: StoredError; readonly count: number } | undefined;
  /** How often `retry` has renewed the idempotency key, of which this number is a part. */
  readonly generation?: number | undefined;
  /** Set if the worker has killed the step's thread or process at its timeout. The next run counts that. */
  readonly isTimedOut?: true | undefined;
  /** Set for a step with `attempts` in a job that has had children. */
  readonly mayUndo?: true | undefined;
}

/** A call of `sleep`, `waitFor` or `receive`. */
export interface WaitEntry extends CallFields {
  readonly kind: "sleep" | "signal" | "message";
  /** The deadline. */
  readonly until?: number | undefined;
  /** The index of the message that the call has received. */
  readonly message?: number | undefined;
}

/** A call of `child` or `children`. */
export interface ChildrenEntry extends CallFields {
  readonly kind: "children";
  /** A hash of the children's data. */
  readonly digest?: string | undefined;
  /** The fields that the data had, so that a replay can leave out those that a deploy has added. */
  readonly shape?: DataShape | undefined;
  /** Set if `retry` has accepted that the list differs from the one that the children have got. */
  readonly isAccepted?: true | undefined;
  /** Whether failed children are part of the result, which the handler may have seen before a crash. */
  readonly allSettled?: true | undefined;
  /** Whether the children that have failed are to run again. */
  readonly isRetried?: true | undefined;
}

/** The fields of some objects, each with the shape of its values. Arrays have the shape of their items. */
export interface DataShape {
  readonly [field: string]: DataShape;
}

/**
 * Says that a step with the option `undo` has begun. It is stored before the step's function is called,
 * because a step without a result may still have had its effect.
 */
export interface UndoEntry extends Pick<CallFields, "lagMs">, Pick<StepEntry, "generation"> {
  /** As in the step's entry. Undos run in the reverse order of this, and then of `index`. */
  readonly after: number;
  readonly index: number;
}

export function isStep(entry: JournalEntry | undefined): entry is StepEntry {
  return entry?.kind === "step" || entry?.kind === "failure";
}

/** The value of `_running`. It counts only while the attempt with this token holds the job. */
export interface RunningSteps {
  readonly token: number;
  readonly steps: readonly {
    readonly name: string;
    readonly startedAt: number;
    readonly attempt: number;
  }[];
}

/** Sets or deletes the entry `KIND/NAME`. The value is JSON. */
export type EntryWrite = readonly [key: string, value: string | undefined];

/** Returns an entry or a `StoredStep` as JSON. `fields` must not be empty, and `result` is JSON already. */
export function finishedStep(fields: CallFields, result: string | undefined): string {
  // For the usual few numbers, this is several times as fast as `JSON.stringify`.
  let json = "";
  for (const name in fields) {
    const value = fields[name as keyof CallFields];
    if (value === undefined || name === "kind") continue;
    json += `${json === "" ? "{" : ","}"${name}":${typeof value === "number" ? value : JSON.stringify(value)}`;
  }
  return result === undefined ? `${json}}` : `${json},"result":${result}}`;
}

export function entryJson({ kind, ...fields }: JournalEntry): string {
  return JSON.stringify(fields);
}

/** Turns the parsed value of the key `KIND/NAME` into an entry. */
export function entryOf(key: string, stored: object): JournalEntry {
  return Object.assign(stored, { kind: parseEntryKey(key).kind });
}

/** The key of the failure of a step without `attempts`. `use` counts the earlier uses of its name. */
export function failureKey(name: string, use: number): string {
  return `failure/${use}/${name}`;
}

export function parseEntryKey(key: string): { kind: CallKind | "failure"; name: string } {
  const slash = key.indexOf("/");
  const kind = key.slice(0, slash) as CallKind | "failure";
  return { kind, name: key.slice((kind === "failure" ? key.indexOf("/", slash + 1) : slash) + 1) };
}

/** Returns an entry without its outcome and its times, for a call that is to run again. */
export function reopened<Entry extends JournalEntry>(entry: Entry): Entry;
export function reopened(entry: JournalEntry): JournalEntry {
  const { after, lagMs, isConcurrent, isInserted, within, parent } = entry;
  const position = { after, lagMs, isConcurrent, isInserted, within, parent };
  if (isStep(entry)) return { kind: "step", ...position, generation: entry.generation };
  if (entry.kind !== "children") return { kind: entry.kind, ...position };
  const { digest, shape, isAccepted } = entry;
  return { kind: "children", ...position, digest, shape, isAccepted };
}
