/*
 * A child that has failed or was canceled runs again if its parent is retried. So its journal lasts as
 * long as the parent, even if the child is removed (rule: identity-lasts).
 *
 * Two keys record this. The one in the journal keeps a removal from deleting it. The one in the
 * parent's family lets `cancelOrphans` release it.
 */
import type { TxnStep } from "../../client/api/kv/txn-steps.ts";
import type { QueueReader } from "./draft.ts";
import type { OpenChild } from "./family.ts";
import type { Entry } from "./job-record.ts";
import type { Departure, QueueChange } from "./queue-change.ts";
import { type QueueKeys, spanOf } from "./queue-keys.ts";

/** The transaction's parts for the parent's queue and for the children's. */
export interface Family {
  readonly ofParent: QueueChange;
  readonly ofChildren: QueueChange;
}

/** Retains the journal of a child that has ended, unless it has completed or has none. */
export async function retainJournal(family: Family, { id, record }: Departure): Promise<void> {
  const { ofParent, ofChildren } = family;
  const { store } = ofChildren;
  const { state, parent, brood: familyId, failedStep } = record;
  if (state === "completed") return;
  if ((await store.read(store.keys.journal(id), { countOnly: true })).count === 0) return;
  const child: OpenChild = { queue: store.name, id, brood: familyId, failedStep, hasEnded: true };
  ofChildren.draft.put(store.keys.retained(id), "true");
  ofParent.draft.put(ofParent.store.keys.endedChild(parent!.brood, id), JSON.stringify(child));
}

export async function isRetained(change: QueueChange, id: string): Promise<boolean> {
  return (await change.value(change.store.keys.retained(id))) !== undefined;
}

/** Other writes wait while a transaction removes journals, so it takes no more once they have this many keys. */
const journalKeysMax = 2_000;
const countedAtOnce = 16;

/**
 * Returns how many of these jobs one transaction may remove, which is at least one if there are any. A job
 * that can have no journal is `undefined`.
 */
export async function countWithinJournals(
  store: QueueReader,
  ids: readonly (string | undefined)[],
): Promise<number> {
  const prefixes = ids.map((id) => (id === undefined ? undefined : store.keys.steps(id)));
  const count = async (first: string, last = first) =>
    (await store.read({ start: first, end: spanOf(last).end }, { countOnly: true })).count;
  const sorted = prefixes.filter((one) => one !== undefined).sort(compareBytes);
  // Jobs that have finished together are usually neighbors, so that one count covers them.
  if (sorted.length === 0 || (await count(sorted[0]!, sorted.at(-1))) <= journalKeysMax)
    return ids.length;
  for (let at = 0, keys = 0; at < ids.length;) {
    const part = prefixes.slice(at, at + countedAtOnce);
    for (const size of await Promise.all(part.map((one) => (one ? count(one) : 0)))) {
      keys += size;
      if (keys > journalKeysMax) return Math.max(1, at);
      at += 1;
    }
  }
  return ids.length;
}

function compareBytes(a: string, b: string): number {
  return a === b ? 0 : Buffer.compare(Buffer.from(a), Buffer.from(b));
}

/** Returns the steps that remove a finished job, apart from its entry in the index. */
export function removalOf(keys: QueueKeys, entry: Entry, isExtended: boolean): TxnStep[] {
  const { id, brood: familyId, mayBeRetained } = entry;
  const steps: TxnStep[] = [
    { kind: "delete", keys: keys.job(id) },
    { kind: "delete", keys: keys.data(id) },
  ];
  if (!isExtended) return steps;
  steps.push({ kind: "delete", keys: keys.progress(id) });
  const journal: TxnStep[] = [{ kind: "delete", keys: { prefix: keys.steps(id) } }];
  if (familyId !== undefined)
    journal.push({ kind: "put", key: keys.orphans + familyId, value: "true" });
  if (!mayBeRetained) return [...steps, ...journal];
  return [...steps, { kind: "txn", if: [{ key: keys.retained(id), exists: true }], else: journal }];
}
