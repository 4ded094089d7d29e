import type { CommandResult } from "./kv-command.ts";

/**
 * The `Exchange` of `d_engine.kv.v1` and its result as plain values. `command.proto` defines what they
 * mean. Strings have one character per byte, and keys are relative to the exchange's prefix.
 */

/** A worker's request: it ends jobs, removes old ones and takes the next, all in one revision. */
export interface ExchangeCommand<Value = Uint8Array> {
  readonly kind: "exchange";
  /** For how long the leader may hold the command until there is something to take. */
  readonly waitMs: number;
  readonly prefix: string;
  readonly conditions: readonly ExchangeCondition[];
  readonly changes: readonly ExchangeChange<Value>[];
  readonly trims: readonly ExchangeTrim[];
  readonly take: ExchangeTake | undefined;
}

/** Requires a key's mod revision to be `number`, or a range to have at most `number` keys. */
export interface ExchangeCondition {
  readonly key: string;
  /** Empty for a single key. */
  readonly rangeEnd: string;
  readonly number: number;
}

export interface ExchangeChange<Value = Uint8Array> {
  readonly conditions: readonly ExchangeCondition[];
  readonly writes: readonly ExchangeWrite<Value>[];
  /** Whether the first zero byte of each key and value stands for the revision before the command. */
  readonly hasRevision: boolean;
}

export interface ExchangeWrite<Value = Uint8Array> {
  readonly key: string;
  /** `undefined` deletes the key. */
  readonly value: Value | undefined;
  readonly ttlMs: number;
}

export interface ExchangeTrim {
  readonly index: string;
  readonly keep: number;
  /** Entries before this key are removed whatever their number. */
  readonly before: string;
  readonly steps: readonly ExchangeStep[];
}

export interface ExchangeTake {
  readonly index: string;
  /** Unless empty, another index whose entries are merged in by the rest of their keys. */
  readonly secondIndex: string;
  readonly count: number;
  readonly conditions: readonly ExchangeCondition[];
  /** Ranges that each gain a key with every entry, and the most keys that they may have. */
  readonly limits: readonly ExchangeCondition[];
  readonly steps: readonly ExchangeStep[];
  /** The value of the variable `argument` for each entry. */
  readonly arguments: readonly string[];
  /** At most `scarceMax` entries with this field are taken. Further ones are passed over. */
  readonly scarceField: string;
  readonly scarceMax: number;
  /** A prefix whose first key is returned. */
  readonly peek: string;
  readonly timeMs: number;
}

/** In the order of their numbers on the wire. */
export const EXCHANGE_ACTIONS = ["delete", "put", "merge", "read", "stopIfSet"] as const;

/** Something to do for each entry. `key` and `value` are templates. */
export interface ExchangeStep {
  readonly action: (typeof EXCHANGE_ACTIONS)[number];
  readonly key: string;
  readonly value: string;
  /** The field that `merge` increments, or that `stopIfSet` looks for. */
  readonly field: string;
  readonly ttlMs: number;
  /** Whether the step is skipped for an entry that lacks a field of its key. */
  readonly isOptional: boolean;
}

/** Why no further entry was taken, in the order of the numbers on the wire. */
export const EXCHANGE_STOPS = ["empty", "more", "stuck", "unmet", "expired"] as const;
export type ExchangeStop = (typeof EXCHANGE_STOPS)[number];

export interface ExchangeResult {
  readonly kind: "exchange";
  /** For each change, whether its conditions held. */
  readonly applied: readonly boolean[];
  /** Whether a trim has left entries that are due. */
  readonly isTrimBehind: boolean;
  readonly taken: readonly TakenEntry[];
  readonly stop: ExchangeStop;
  /** The first key under `ExchangeTake.peek`, or empty. */
  readonly peeked: string;
  readonly timeMs: number;
}

export interface TakenEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** One value for each `read` and `merge` step. Empty if the caller must read them itself. */
  readonly values: readonly Uint8Array[];
}

/** The most entries that an exchange takes, and that each of its trims removes. */
export const EXCHANGE_ENTRIES_MAX = 128;

/** Returns the result of an exchange that has done nothing. */
export function emptyExchange(stop: ExchangeStop): ExchangeResult {
  return {
    kind: "exchange",
    applied: [],
    isTrimBehind: false,
    taken: [],
    stop,
    peeked: "",
    timeMs: 0,
  };
}

/**
 * Types an exchange's result as the detail of a write. `CommandResult` is public and leaves it out,
 * because users cannot send an exchange, and their exhaustive switches must keep compiling.
 */
export function asDetail(result: ExchangeResult): CommandResult {
  return result as unknown as CommandResult;
}

/** The inverse of `asDetail`. Returns `undefined` for the result of any other command. */
export function exchangeResultIn(
  detail: CommandResult | ExchangeResult | undefined,
): ExchangeResult | undefined {
  return detail?.kind === "exchange" ? detail : undefined;
}
