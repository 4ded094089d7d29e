import { inSteps } from "./bulk.ts";
import { CHILD_LISTS } from "./jobs/children.ts";
import { type JobName, readChildIds, splitJobKey } from "./jobs/job-key.ts";
import { isSpared, remove, removeOne, removeUnprocessedChildren } from "./jobs/remove.ts";
import { StoredJob } from "./jobs/stored-job.ts";
import type { QueueKeys } from "./queue-keys.ts";
import type { Batcher } from "./store/batcher.ts";
import { isTooLarge } from "./store/commit.ts";
import { readEntries, readTexts } from "./store/reads.ts";

/** A job with all its descendants, or only the descendants that have neither finished nor started. */
type Scope = "all" | "unprocessed";

interface Member {
  readonly name: JobName;
  /** Whether the root waits for this job, directly or through others. */
  readonly isAwaited: boolean;
}

const interrupted = "the removal of this job and its children was interrupted";

/**
 * Removes a job's family in one transaction or, if it is too large for that, from the leaves up.
 * Resolves to `false` if `scope` is `all` and the job or an unprocessed descendant is locked, or if
 * `isToGo` declines the job.
 */
export async function removeFamily(
  store: Batcher,
  queue: QueueKeys,
  id: string,
  scope: Scope,
  isToGo: (job: StoredJob) => boolean = () => true,
): Promise<boolean> {
  try {
    return await store.move(queue, (draft) => {
      const job = new StoredJob(draft, queue, id);
      if (!isToGo(job)) return false;
      if (scope === "all") return remove(job, true);
      removeUnprocessedChildren(job);
      return true;
    });
  } catch (error) {
    if (!isTooLarge(error)) throw error;
  }
  const levels = await levelsOf(store, queue, { qualifiedName: queue.qualifiedName, id }, scope);
  if (levels === undefined) return false;
  const each = <T>(members: readonly Member[], change: (job: StoredJob) => T) =>
    inSteps(store, queue, members, (draft, { name }) => change(StoredJob.at(draft, name)));
  // A parent whose last children finish meanwhile must not run without the others.
  await each(levels.slice(scope === "all" ? 0 : 1, -1).flat(), (job) => {
    if (job.record.index === "waiting-children") job.update({ deferredFailure: interrupted });
  });
  for (let depth = levels.length - 1; depth > 0; depth--) {
    const isParentKept = scope === "unprocessed" && depth === 1;
    await each(levels[depth]!, (job) => {
      if (scope === "all" || !isSpared(job)) removeOne(job, isParentKept ? "announce" : "hold");
    });
  }
  return scope === "unprocessed" || (await each(levels[0]!, (job) => remove(job, false)))[0]!;
}

/** Lists the family by depth, starting with the root. Resolves to `undefined` if it is locked. */
async function levelsOf(
  store: Batcher,
  queue: QueueKeys,
  root: JobName,
  scope: Scope,
): Promise<Member[][] | undefined> {
  const levels: Member[][] = [];
  const seen = new Set([`${root.qualifiedName}:${root.id}`]);
  for (let level: Member[] = [{ name: root, isAwaited: true }]; level.length > 0;) {
    levels.push(level);
    const found = await inSteps(store, queue, level, (draft, member) => {
      const job = StoredJob.at(draft, member.name);
      const { extra } = job.record;
      const isLeft = scope === "unprocessed" && member.name !== root && isSpared(job);
      const prefix = extra === undefined || isLeft ? undefined : job.queue.extra(extra);
      return { ...member, prefix, isLocked: job.lockToken !== undefined };
    });
    if (scope === "all" && found.some((one) => one.isLocked && one.isAwaited)) return undefined;
    level = [];
    for (const { prefix, isAwaited } of found) {
      if (prefix === undefined) continue;
      for (const list of scope === "all" ? CHILD_LISTS : ["unprocessed"]) {
        const set = `${prefix}${list}/`;
        const entries = await readEntries(store, { prefix: set }, { keysOnly: true });
        const jobKeys = entries.map(({ key }) => decodeURIComponent(key.slice(set.length)));
        const ids = await readChildIds((keys) => readTexts(store, keys), prefix, jobKeys);
        for (const jobKey of jobKeys.filter((one) => !seen.has(one))) {
          const name = splitJobKey(jobKey, ids.get(jobKey));
          level.push({ name, isAwaited: isAwaited && list === "unprocessed" });
          seen.add(jobKey);
        }
      }
    }
  }
  return levels;
}
