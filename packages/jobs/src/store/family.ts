/*
 * Parents and children. Each unfinished child has a key under `child/` in its parent's queue. The
 * transaction that ends the child replaces that key with its result, and the last one wakes the parent.
 *
 * A parent may have more children than one transaction can cancel. Its end therefore only writes
 * `orphans/BROOD`, and `cancelOrphans` does the rest, in the caller or in any worker of the queue.
 */
import type { JobError } from "../api/job-types.js";
import { sortable } from "../core/sortable.js";
import type { Departure, QueueChange } from "./queue-change.js";
import { endWait } from "./waits.js";

/** The value of a key under `child/`. */
export interface OpenChild {
  readonly queue: string;
  readonly id: string;
}

/** How a child has ended. */
export interface ChildResult {
  readonly id: string;
  readonly brood: string;
  readonly at: number;
  /** As JSON. */
  readonly result?: string | undefined;
  readonly error?: JobError | undefined;
}

/** Marks the unfinished children of a job that has ended. Returns whether there are any. */
export async function orphanChildren(change: QueueChange, brood: string): Promise<boolean> {
  const { store, draft } = change;
  // Only the parent adds children, and the commit checks that its attempt is over.
  const children = { prefix: store.keys.children(brood) };
  const { count } = await store.read(children, { countOnly: true });
  if (count === 0) {
    draft.require({ key: children, count: 0 });
    return false;
  }
  draft.put(store.keys.orphans + brood, "true");
  draft.put(store.keys.orphaned, "");
  return true;
}

/** Reports the end of children of one step to their parent, whose queue `change` belongs to. */
export async function reportToParent(
  change: QueueChange,
  children: readonly Departure[],
): Promise<void> {
  const { store, draft } = change;
  const { id, brood, step } = children[0]!.record.parent!;
  const prefix = store.keys.children(brood, step);
  const places = children.map(({ record }) => sortable(record.parent!.index));
  const [open, isOrphaned, ...entries] = await Promise.all([
    store.read({ prefix }, { countOnly: true }),
    change.value(store.keys.orphans + brood),
    ...places.map((place) => change.value<OpenChild>(prefix + place)),
  ]);
  let reported = 0;
  for (const [at, child] of children.entries()) {
    // A child that is retried by hand has reported before.
    if (entries[at]?.id !== child.id) continue;
    draft.delete(prefix + places[at]);
    if (isOrphaned) continue;
    const result: ChildResult = { id: child.id, brood, at: store.now(), ...endOf(child) };
    draft.put(store.keys.results(id, step) + places[at], JSON.stringify(result));
    reported += 1;
  }
  if (reported === 0) return;
  // Only the last children of a step conflict with each other.
  const isLast = open.count <= reported;
  draft.require({ key: { prefix }, count: isLast ? reported : { greater: reported } });
  const parent = isLast ? await change.load(id) : undefined;
  if (parent !== undefined) endWait(change, parent, "children", step);
}

function endOf({ record }: Departure): Pick<ChildResult, "result" | "error"> {
  if (record.isResultDropped) {
    const message = "it has completed, but the store was too full for its result";
    return { error: { name: "ResultDropped", message } };
  }
  if (record.state === "completed") return { result: record.result };
  if (record.state !== "failed") return { error: { name: "Canceled", message: "it was canceled" } };
  return { error: { name: record.error!.name, message: record.error!.message } };
}
