import { refusals } from "../errors.ts";
import {
  CHILD_LISTS,
  childrenOf,
  FAMILY_MAX,
  familyTooLarge,
  hasChildren,
  removeChild,
} from "./children.ts";
import { releaseOnRemoval } from "./deduplication.ts";
import { stateOf } from "./job-record.ts";
import type { StoredJob } from "./stored-job.ts";

/** The part of a scheduler's record that identifies its upcoming job. */
interface Upcoming {
  readonly next: number;
}

export function iterationId(schedulerId: string, millis: number): string {
  return `repeat:${schedulerId}:${millis}`;
}

/** Whether this is the upcoming job of a scheduler, which would stop without it. */
export function isUpcoming({ draft, queue, id, record: { repeatJobKey } }: StoredJob): boolean {
  if (repeatJobKey === undefined) return false;
  const scheduler = draft.get<Upcoming>(queue.of("scheduler", repeatJobKey));
  return scheduler !== undefined && id === iterationId(repeatJobKey, scheduler.next);
}

/**
 * Stops the parent from waiting for `child`, and returns whether it was waiting. A parent that has
 * no other child to wait for becomes ready. A `purge` is silent, and takes such a parent with it if
 * both are in the same queue. With `hold`, the parent keeps waiting.
 */
export function detach(
  child: StoredJob,
  mode: "announce" | "purge" | "hold" = "announce",
): boolean {
  const { parent } = child;
  if (parent === undefined || !removeChild(parent, "unprocessed", child)) return false;
  if (mode === "hold") return true;
  if (parent.record.index !== "waiting-children" || hasChildren(parent, "unprocessed")) return true;
  if (mode === "purge" && parent.queue.root === child.queue.root) purge(parent);
  else {
    parent.makeReady({ priority: 0, isFirst: true });
    if (mode === "announce") parent.emit("waiting", { prev: "waiting-children" });
  }
  return true;
}

/** Removes a job without events, as `drain`, `clean` and `obliterate` do. */
export function purge(job: StoredJob): void {
  detach(job, "purge");
  releaseOnRemoval(job);
  job.erase();
}

/** Removes a finished job that is no longer to be kept. */
export function expire(job: StoredJob): void {
  detach(job);
  job.erase();
}

/** Removes a job on request. Returns `false` if it or an unprocessed descendant is locked. */
export function remove(job: StoredJob, withChildren: boolean): boolean {
  if (isUpcoming(job)) throw refusals.scheduled(job.id);
  if (isLocked(job, withChildren, new Set())) return false;
  removeTree(job, { scope: withChildren ? "all" : "none", seen: new Set() });
  return true;
}

/** Removes the descendants that have neither finished nor started. */
export function removeUnprocessedChildren(job: StoredJob): void {
  removeChildren(job, { scope: "unprocessed", seen: new Set([job.key]) });
}

/** Which descendants to remove. `seen` guards against jobs that are each other's parents. */
interface Removal {
  readonly scope: "all" | "unprocessed" | "none";
  readonly seen: Set<string>;
}

function isLocked(job: StoredJob, withChildren: boolean, seen: Set<string>): boolean {
  if (job.lockToken !== undefined) return true;
  if (!withChildren || seen.has(job.key)) return false;
  if (seen.add(job.key).size > FAMILY_MAX) throw familyTooLarge(job);
  return childrenOf(job, "unprocessed").some((child) => isLocked(child, true, seen));
}

function removeChildren(job: StoredJob, removal: Removal): void {
  if (removal.scope === "none") return;
  const lists = removal.scope === "all" ? CHILD_LISTS : (["unprocessed"] as const);
  for (const child of lists.flatMap((list) => childrenOf(job, list))) removeTree(child, removal);
}

function removeTree(job: StoredJob, removal: Removal): void {
  if (!job.exists || removal.seen.has(job.key)) return;
  if (removal.seen.add(job.key).size > FAMILY_MAX) throw familyTooLarge(job);
  if (removal.scope === "unprocessed" && isSpared(job)) return;
  detach(job);
  removeChildren(job, removal);
  eraseAndAnnounce(job);
}

/** Whether the removal of unprocessed children leaves this one. */
export function isSpared(job: StoredJob): boolean {
  return job.lockToken !== undefined || job.record.index === "failed";
}

/** Removes one job of a family whose descendants are gone. See `detach` for the mode. */
export function removeOne(job: StoredJob, mode: "announce" | "hold"): void {
  if (!job.exists) return;
  detach(job, mode);
  eraseAndAnnounce(job);
}

function eraseAndAnnounce(job: StoredJob): void {
  const state = stateOf(job.record);
  releaseOnRemoval(job);
  job.erase();
  job.emit("removed", { prev: state === "waiting" ? "wait" : state });
}
