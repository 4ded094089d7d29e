import { assertNever } from "../../base/invariant.ts";
import type { ExchangeResult } from "../../wire/codec/exchange.ts";
import type { CommandResult, KvPair, TxnResult } from "../../wire/codec/kv-command.ts";
import { toBytes, toName } from "../workload/call.ts";

/** A key's record in the reference model. Values are stored as attempt names. */
export interface TwinRecord {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** The lease id, or 0 for none. Leases of TTL puts start at `implicitLeaseIdsFrom`. */
  readonly lease: number;
}

/** A change to one key. */
export interface TwinEvent {
  readonly revision: number;
  readonly key: string;
  /** `undefined` for a delete. */
  readonly record: TwinRecord | undefined;
  readonly previous: TwinRecord | undefined;
}

/** A command's outcome, as its client sees it. */
export interface TwinOutcome {
  readonly succeeded: boolean;
  readonly revision: number;
  /** Whether the command found a key or lease that it names. */
  readonly existed: boolean;
  /** The error code, if the command was refused. */
  readonly refusal: string | undefined;
  /** The rest of the result, formatted by `describeResult`. */
  readonly detail: string;
}

/** The first id of the implicit leases that TTL puts create. */
export const implicitLeaseIdsFrom = 2 ** 52;

/** The lease id that clients see. Implicit leases appear as 0. */
export function shownLease(lease: number): number {
  return lease < implicitLeaseIdsFrom ? lease : 0;
}

export function pairOf(key: string, record: TwinRecord, keysOnly: boolean): KvPair {
  const { createRevision, modRevision, version, lease } = record;
  const value = keysOnly ? new Uint8Array(0) : toBytes(record.value);
  return {
    key: toBytes(key),
    value,
    createRevision,
    modRevision,
    version,
    lease: shownLease(lease),
  };
}

/** Formats a result canonically, for comparison. */
export function describeResult(result: CommandResult | ExchangeResult | undefined): string {
  switch (result?.kind) {
    case undefined:
      return "";
    case "txn":
      return describeTxn(result);
    case "lease":
      return `lease ${result.id} of ${result.ttlMs} ms`;
    case "deleted":
      return `${result.deleted} deleted`;
    case "exchange":
      return describeExchange(result);
  }
}

/** The values that were read follow a line break, because the response to a retry lacks them. */
function describeExchange({ taken, ...rest }: ExchangeResult): string {
  const entries = taken.map(({ key, value }) => `${key}=${toName(value)}`);
  const values = taken.flatMap((entry) => entry.values.map(toName));
  const { applied, isTrimBehind, stop, peeked, timeMs } = rest;
  const summary = JSON.stringify({ applied, isTrimBehind, entries, stop, peeked, timeMs });
  return values.length === 0 ? summary : `${summary}${readValuesMark}${values.join(" ")}`;
}

export const readValuesMark = "\nread: ";

function describeTxn({ succeeded, results }: TxnResult): string {
  const parts = results.map((result) => {
    switch (result.kind) {
      case "put":
        return "put";
      case "deleted":
        return `${result.deleted} deleted`;
      case "range":
        return describeRange(result);
      case "txn":
        return describeTxn(result);
      default:
        return assertNever(result);
    }
  });
  return `${succeeded ? "then" : "else"} (${parts.join(", ")})`;
}

/** Formats a range result canonically, for comparison. */
export function describeRange(range: {
  readonly entries: readonly KvPair[];
  readonly count: number;
  readonly more: boolean;
  readonly revision: number;
}): string {
  const entries = range.entries.map(
    ({ key, value, createRevision, modRevision, version, lease }) => {
      return `${toName(key)}=${toName(value)}@${createRevision}/${modRevision}/${version}/${lease}`;
    },
  );
  const more = range.more ? " and more" : "";
  return `${range.count} at ${range.revision}: ${entries.join(" ")}${more}`;
}
