import { EngineError } from "../../../base/errors.ts";
import { escaped } from "../queue-keys.ts";
import { childIdKey, isAmbiguous, splitJobKey } from "./job-key.ts";
import { StoredJob } from "./stored-job.ts";

/** The lists in which a parent keeps its children, by BullMQ's names for them. */
export const CHILD_LISTS = ["processed", "unprocessed", "ignored", "failed"] as const;
export type ChildList = (typeof CHILD_LISTS)[number];

/** A larger family cannot be removed in one transaction. */
export const FAMILY_MAX = 2_000;

export function familyTooLarge({ id }: StoredJob): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `the family of job ${id} does not fit in one transaction`,
  );
}

function listOf(parent: StoredJob, list: ChildList): string | undefined {
  const { extra } = parent.record;
  return extra === undefined ? undefined : `${parent.queue.extra(extra)}${list}/`;
}

export function hasChildren(parent: StoredJob, list: ChildList): boolean {
  const set = listOf(parent, list);
  return set !== undefined && parent.draft.atLeast(set, 1);
}

export function hasChild(parent: StoredJob, list: ChildList, childKey: string): boolean {
  const set = listOf(parent, list);
  return set !== undefined && parent.draft.has(set + escaped(childKey));
}

/** Lists a child, with its return value or the reason for its failure. */
export function addChild(parent: StoredJob, list: ChildList, child: StoredJob, text = ""): void {
  const { draft } = parent;
  const extra = parent.ensureExtra();
  if (child.id.includes(":")) draft.put(childIdKey(extra, child.jobKey), child.id);
  const set = `${extra}${list}/`;
  const member = escaped(child.jobKey);
  if (draft.has(set + member, true)) draft.putText(set + member, text);
  else draft.insert(set, member, text);
}

/** Returns whether the child was in the list. */
export function removeChild(parent: StoredJob, list: ChildList, child: StoredJob): boolean {
  if (!hasChild(parent, list, child.jobKey)) return false;
  parent.draft.remove(listOf(parent, list) ?? "", escaped(child.jobKey));
  // A child that was added again under its id can be in two lists.
  if (child.id.includes(":") && !CHILD_LISTS.some((other) => hasChild(parent, other, child.jobKey)))
    parent.draft.delete(childIdKey(parent.ensureExtra(), child.jobKey));
  return true;
}

export function childrenOf(parent: StoredJob, list: ChildList): StoredJob[] {
  const { draft } = parent;
  const set = listOf(parent, list);
  if (set === undefined) return [];
  const head = draft.head(set, FAMILY_MAX);
  if (head.more) throw familyTooLarge(parent);
  draft.refresh(head.read);
  draft.requireNoNewKeys(head);
  const keys = draft.current(head).map(({ key }) => decodeURIComponent(key.slice(set.length)));
  return keys.map((key) => {
    const id = isAmbiguous(key)
      ? draft.get<string>(childIdKey(parent.ensureExtra(), key))
      : undefined;
    return StoredJob.at(draft, splitJobKey(key, id));
  });
}

/** Lets a parent run if it is waiting and has no unprocessed children left. */
export function releaseIfDone(parent: StoredJob, now: number): void {
  if (parent.record.index !== "waiting-children" || hasChildren(parent, "unprocessed")) return;
  release(parent, now);
}

function release(parent: StoredJob, now: number): void {
  const { delay, priority } = parent.record;
  if (delay > 0) parent.delay(now, delay);
  else {
    parent.makeReady({ isFirst: priority === 0 });
    parent.emit("waiting", { prev: "waiting-children" });
  }
}

export function reportCompletion(child: StoredJob, returnvalue: string, now: number): void {
  const { parent } = child;
  if (parent === undefined || !removeChild(parent, "unprocessed", child)) return;
  addChild(parent, "processed", child, returnvalue);
  releaseIfDone(parent, now);
}

/** Applies the child's option for failures. Without one, the parent keeps waiting for it. */
export function reportFailure(child: StoredJob, reason: string, now: number): void {
  const { parent } = child;
  const { fpof, cpof, idof, rdof } = child.record.parent ?? {};
  if (parent === undefined || !(fpof || cpof || idof || rdof)) return;
  if (!removeChild(parent, "unprocessed", child)) return;
  const { index } = parent.record;
  if (fpof) {
    addChild(parent, "failed", child);
    if (index !== "failed") parent.update({ deferredFailure: `child ${child.jobKey} failed` });
    if (index === "delayed") parent.update({ delay: 0 });
    if (index === "delayed" || index === "waiting-children") release(parent, now);
    return;
  }
  if (!rdof) addChild(parent, "ignored", child, reason);
  if (!cpof) releaseIfDone(parent, now);
  else if (index === "waiting-children") release(parent, now);
}

/** Makes the parent wait again for a finished child that is about to be retried. */
export function reportRetry(child: StoredJob): void {
  const { parent } = child;
  const lists: ChildList[] =
    child.record.index === "failed" ? ["failed", "ignored"] : ["processed"];
  if (parent !== undefined && lists.some((list) => removeChild(parent, list, child))) {
    addChild(parent, "unprocessed", child);
  }
}
