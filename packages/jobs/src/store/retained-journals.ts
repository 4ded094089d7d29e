/*
 * A child that has failed or was canceled runs again if its parent is retried. So its journal lasts as
 * long as the parent, even if the child is removed (rule: identity-lasts).
 *
 * Two keys record this. The one in the journal keeps a removal from deleting it. The one in the
 * parent's family lets `cancelOrphans` release it.
 */
import type { TxnStep } from "@d-engine/client";
import type { OpenChild } from "./family.js";
import type { Entry } from "./job-record.js";
import type { Departure, QueueChange } from "./queue-change.js";
import type { QueueKeys } from "./queue-keys.js";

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
