import { keyToString } from "../../wire/codec/key-string.ts";
import type { Compare, TxnCommand, TxnOperation } from "../../wire/codec/kv-command.ts";
import { Event_EventType } from "../../wire/proto/etcd.ts";
import { leaseNamed } from "../lease/lease-ids.ts";
import type { Change, Revision } from "./revision-feed.ts";

export function isDelete({ type }: Change): boolean {
  return type === Event_EventType.DELETE;
}

/**
 * Builds a transaction that replays a revision, but only if the earlier revision containing the
 * change `mark` has been applied.
 */
export function txnOf(
  { changes }: Revision,
  mark: Change | undefined,
  success: readonly TxnOperation[] = changes.map(operationOf),
): TxnCommand {
  return { kind: "txn", compares: mark === undefined ? [] : [isDone(mark)], success, failure: [] };
}

/** Builds a compare that succeeds when `mark` is the latest change to its key. */
function isDone(mark: Change): Compare {
  const { key, modRevision } = mark.kv;
  const keyAlone = { key, rangeEnd: undefined, result: "equal", value: noBytes } as const;
  return isDelete(mark)
    ? { ...keyAlone, target: "version", number: 0 }
    : { ...keyAlone, target: "modRevision", number: Number(modRevision) };
}

/**
 * Picks a marker change from each revision, which the next transaction can test to confirm that the
 * revision was applied. The deletion of a key created within this batch cannot serve as a marker,
 * so the list stops at a revision that has only such deletes, and later revisions must wait.
 */
export function marksOf(revisions: readonly Revision[]): readonly Change[] {
  const made = new Set<string>();
  const marks: Change[] = [];
  for (const { changes } of revisions) {
    const mark =
      changes.find((change) => !isDelete(change)) ??
      changes.find(({ kv }) => !made.has(keyToString(kv.key)));
    if (mark === undefined) break;
    marks.push(mark);
    for (const { kv } of changes) if (kv.version === 1n) made.add(keyToString(kv.key));
  }
  return marks;
}

export function operationOf(change: Change): TxnOperation {
  const { key, value, lease } = change.kv;
  if (isDelete(change)) return { kind: "deleteRange", key, rangeEnd: undefined };
  const { id, alias } = leaseNamed(lease);
  const put = { kind: "put", key, value, lease: id, ttlMs: 0 } as const;
  return alias === undefined ? put : { ...put, leaseAlias: alias };
}

const noBytes = new Uint8Array(0);
