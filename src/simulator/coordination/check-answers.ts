import type { KeyRange } from "../../client/api/kv/range.ts";
import type { JournalEntry } from "../checkers/equal-stores.ts";
import { toName } from "../workload/call.ts";
import type { SeenRange, SeenTxn } from "./observations.ts";
import type { Past } from "./past.ts";
import { PROGRAM_PREFIX } from "./program.ts";

/**
 * Checks that a successful transaction was applied during its call with the reported outcome, and
 * that a refused one had no effect.
 */
export function txnFault(
  { attempt, ended }: SeenTxn,
  entry: JournalEntry | undefined,
): string | undefined {
  const { status, callMs, endMs } = ended;
  if (status === "fail" && entry !== undefined && entry.outcome.refusal !== ended.code) {
    return `C3: transaction ${attempt} was refused with ${ended.code}, but applied as entry ${entry.index}`;
  }
  if (status !== "ok") return undefined;
  if (entry === undefined) return `C2: transaction ${attempt} was acknowledged, but never applied`;
  const { succeeded, revision } = ended.value;
  const { outcome, atMs } = entry;
  if (succeeded !== outcome.succeeded || revision !== outcome.revision) {
    const said = `${succeeded} at ${revision}`;
    return `C1: transaction ${attempt} returned ${said}, expected ${outcome.succeeded} at ${outcome.revision}`;
  }
  if (atMs >= callMs && atMs <= endMs) return undefined;
  return `C1: transaction ${attempt} ran from ${callMs} to ${endMs}, but was applied at ${atMs}`;
}

/** Checks that a range matches the state at its revision, and is not stale if linearizable. */
export function rangeFault(
  { revision, consistency, ended }: SeenRange,
  past: Past,
  oldestRevision: number,
): string | undefined {
  if (ended.status !== "ok") {
    if (ended.code !== "COMPACTED") return undefined;
    const claimed = ended.oldestRevision ?? 0;
    if (revision !== undefined && revision < oldestRevision && claimed <= oldestRevision) return;
    return `W9: a range at revision ${revision} was refused as compacted, but history starts at ${oldestRevision}`;
  }
  const range = ended.value;
  const asked = revision ?? range.revision;
  const isPresent = consistency === "linearizable" && revision === undefined;
  if (isPresent && range.revision < ended.knownRevision) {
    return `C1: a linearizable range returned revision ${range.revision}, but ${ended.knownRevision} was already acknowledged`;
  }
  return contentsFault(range, asked, past);
}

function contentsFault(range: KeyRange, revision: number, past: Past): string | undefined {
  const records = past.at(revision, PROGRAM_PREFIX);
  const found = range.entries.map(({ key, value, modRevision, version }) => {
    return [toName(key), toName(value), modRevision, version];
  });
  const expected = [...records]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, { value, modRevision, version }]) => [key, value, modRevision, version]);
  const [is, should] = [JSON.stringify(found), JSON.stringify(expected)];
  if (is === should && range.count === expected.length) return undefined;
  return `C1: a range at revision ${revision} returned ${is}, expected ${should}`;
}
