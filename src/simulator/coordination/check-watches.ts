import type { KeyRecord, WatchEvent } from "../../client/api/watch-types.ts";
import { shownLease, type TwinEvent, type TwinRecord } from "../twin/twin-record.ts";
import { toName } from "../workload/call.ts";
import type { SeenWatch } from "./observations.ts";

/** The ground truth that watches are checked against. */
export interface WatchTruth {
  /** All events, in order. */
  readonly events: readonly TwinEvent[];
  readonly revision: number;
  readonly oldestRevision: number;
}

/** Returns a watch's first violation, if any. */
export function watchFault(watch: SeenWatch, truth: WatchTruth): string | undefined {
  const { startRevision, batches, compactedAt, name } = watch;
  const fault = (rule: string, what: string): string => `${rule}: watch ${name} ${what}`;
  if (compactedAt !== undefined && truth.oldestRevision <= compactedAt + 1) {
    const oldest = truth.oldestRevision;
    return fault("W9", `reported compaction after ${compactedAt}, but history starts at ${oldest}`);
  }
  if (startRevision === undefined) return undefined;
  const due = truth.events.filter((event) => isWanted(watch, event, startRevision));
  let at = 0;
  let delivered = 0;
  for (const { revision, events } of batches) {
    if (events.length === 0) return fault("W4", `delivered an empty batch at ${revision}`);
    if (revision < delivered) return fault("W1", `goes back from ${delivered} to ${revision}`);
    delivered = revision;
    for (const event of events) {
      const expected = due[at];
      const difference = differenceOf(watch, event, expected);
      if (difference !== undefined) return fault("W1-W3, W7, W8", difference);
      at += 1;
    }
    const [last, next] = [due[at - 1], due[at]];
    if (last!.revision > revision) {
      return fault("W6", `delivered a batch at ${revision} with an event from ${last!.revision}`);
    }
    if (next !== undefined && next.revision <= revision) {
      return fault("W4", `reached ${revision} before delivering ${next.key} at ${next.revision}`);
    }
  }
  const next = due[at];
  if (next !== undefined && next.revision <= watch.revision) {
    return fault(
      "W6",
      `claims progress up to ${watch.revision}, but never delivered ${line(next)}`,
    );
  }
  if (watch.revision > truth.revision && watch.revision >= startRevision) {
    return fault("W6", `is at ${watch.revision}, but the store is only at ${truth.revision}`);
  }
  return undefined;
}

/** Returns the first event that a watch should have delivered but has not. */
export function firstUndelivered(watch: SeenWatch, truth: WatchTruth): TwinEvent | undefined {
  const { startRevision } = watch;
  if (startRevision === undefined) return undefined;
  const heard = watch.batches.reduce((sum, { events }) => sum + events.length, 0);
  return truth.events.filter((event) => isWanted(watch, event, startRevision))[heard];
}

function isWanted({ from, to, only }: SeenWatch, event: TwinEvent, start: number): boolean {
  if (event.revision < start || event.key < from || event.key >= to) return false;
  return only === undefined || only === (event.record === undefined ? "delete" : "put");
}

function differenceOf(
  { previous }: SeenWatch,
  event: WatchEvent,
  expected: TwinEvent | undefined,
): string | undefined {
  const delivered = `delivered ${event.kind} of ${keyOf(event)} at ${event.revision}`;
  if (expected === undefined) return `${delivered}, expected no event`;
  const record = event.kind === "put" ? event.record : undefined;
  const isSame =
    event.revision === expected.revision &&
    keyOf(event) === expected.key &&
    isRecord(record, expected.record) &&
    isRecord(event.previous, previous ? expected.previous : undefined);
  return isSame ? undefined : `${delivered}, expected ${line(expected)}`;
}

function isRecord(found: KeyRecord | undefined, record: TwinRecord | undefined): boolean {
  if (found === undefined || record === undefined) return found === record;
  return (
    toName(found.value) === record.value &&
    found.createRevision === record.createRevision &&
    found.modRevision === record.modRevision &&
    found.version === record.version &&
    found.lease === shownLease(record.lease)
  );
}

function keyOf(event: WatchEvent): string {
  return toName(event.kind === "put" ? event.record.key : event.key);
}

function line({ revision, key, record }: TwinEvent): string {
  return `${record === undefined ? "delete" : "put"} of ${key} at ${revision}`;
}
