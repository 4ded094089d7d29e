import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import { type KvRecord, recordValue } from "../../store/kv/records/record.ts";
import type { WriteOutcome } from "../../store/kv/write-outcome.ts";
import {
  describeResult,
  type TwinEvent,
  type TwinOutcome,
  type TwinRecord,
} from "../twin/twin-record.ts";
import { TwinStore } from "../twin/twin-store.ts";
import { toName } from "../workload/call.ts";
import type { NodeMirror } from "./node-mirror.ts";
import type { AppliedEntry, Checker } from "./witness.ts";

/** The result of applying one entry on a replica of the key-value store. */
export interface StoredCommand {
  readonly bytes: Uint8Array;
  readonly outcome: WriteOutcome;
  /** The events of the revision that the entry created, if any. */
  readonly events: readonly KvEvent[];
}

/** The expected result of an entry on every replica. */
export interface JournalEntry {
  readonly index: number;
  /** The world time at which the first replica applied the entry. */
  readonly atMs: number;
  readonly attempt: string | undefined;
  readonly bytes: Uint8Array;
  readonly outcome: TwinOutcome;
  readonly events: readonly TwinEvent[];
}

/**
 * Checks that every replica produces the same results and events as the reference model
 * (`TwinStore`), so expiry, deduplication and compaction happen at the same log index everywhere.
 * The model's journal is the ground truth for checking clients.
 */
export class EqualStores implements Checker {
  readonly rule = "T3";
  readonly twin = new TwinStore();
  /** The applied commands, in log order. */
  readonly journal: JournalEntry[] = [];
  readonly #entries = new Map<number, JournalEntry>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  applied(_mirror: NodeMirror, { index, attempt, stored }: AppliedEntry): string | undefined {
    if (stored === undefined) return undefined;
    const entry = this.#entries.get(index) ?? this.#add(index, attempt, stored.bytes);
    return difference(entry, stored);
  }

  #add(index: number, attempt: string | undefined, bytes: Uint8Array): JournalEntry {
    const { twin } = this;
    const before = twin.events.length;
    const outcome = twin.apply(index, bytes);
    const events = twin.events.slice(before);
    const entry = { index, atMs: this.#nowMs(), attempt, bytes, outcome, events };
    this.#entries.set(index, entry);
    this.journal.push(entry);
    return entry;
  }
}

function difference(entry: JournalEntry, stored: StoredCommand): string | undefined {
  const { index, outcome, events } = entry;
  const { succeeded, revision, existed, refusal, detail } = stored.outcome;
  const found: TwinOutcome = {
    succeeded,
    revision,
    existed,
    refusal: refusal?.code,
    detail: describeResult(detail),
  };
  if (outcomeFields.some((field) => found[field] !== outcome[field])) {
    const [actual, expected] = [found, outcome].map((one) => JSON.stringify(one, outcomeFields));
    return `entry ${index} returned ${actual}, expected ${expected}`;
  }
  if (stored.events.length !== events.length) {
    return `entry ${index} produced ${stored.events.length} events, expected ${events.length}`;
  }
  const at = events.findIndex((event, i) => !isEqual(event, stored.events[i]!));
  if (at < 0) return undefined;
  return `entry ${index} produced ${describe(stored.events[at]!)}, expected ${JSON.stringify(events[at])}`;
}

const outcomeFields: (keyof TwinOutcome)[] = [
  "succeeded",
  "revision",
  "existed",
  "refusal",
  "detail",
];

function isEqual(event: TwinEvent, found: KvEvent): boolean {
  return (
    event.revision === found.revision &&
    event.key === found.key &&
    isSame(event.record, found.record) &&
    isSame(event.previous, found.previous)
  );
}

function isSame(record: TwinRecord | undefined, found: KvRecord | undefined): boolean {
  if (record === undefined || found === undefined) return record === found;
  return (
    record.createRevision === found.createRevision &&
    record.modRevision === found.modRevision &&
    record.version === found.version &&
    record.lease === found.lease &&
    record.value === toName(recordValue(found))
  );
}

function describe({ revision, key, record }: KvEvent): string {
  const what = record === undefined ? "a delete" : `a put of ${toName(recordValue(record))}`;
  return `${what} of ${key} at revision ${revision}`;
}
