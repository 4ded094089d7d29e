import { inspectQueue } from "../../adapters/bullmq/inspect/inspect-queue.ts";
import { isEngineError } from "../../base/errors.ts";
import { nearest } from "../../base/nearest.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { recipePrefix, recipesRoot } from "../../coordination/recipe-keys.ts";
import { queue } from "../../jobs/api/queue.ts";
import { WORKERS } from "../../jobs/core/presence.ts";
import type { FullInspector, InspectedState } from "../../jobs/inspect/queue-inspector.ts";
import { queueNames } from "../../jobs/store/queue-names.ts";
import { countSchedules } from "../../jobs/store/read-queues.ts";
import type {
  AnyQueueStatus,
  Explained,
  QueueKind,
  QueueList,
  QueueRef,
  SchedulingQueue,
} from "../queue-types.ts";

export const QUEUE_STATES = {
  jobs: ["waiting", "delayed", "active", "completed", "failed"],
  bullmq: ["waiting", "delayed", "active", "completed", "failed", "waiting-children"],
} as const satisfies Record<QueueKind, readonly InspectedState[]>;

/** The console and the overview read this many queues of each kind. */
export const QUEUES_LISTED = 100;
/** The search for a similar name reads this many queues. */
const comparedMax = 100;
const queuesAtOnce = 8;

export function inspectorOf(client: EngineClient, { kind, name }: QueueRef): FullInspector {
  return kind === "jobs" ? queue(client, name) : inspectQueue(client, name);
}

/** Resolves to `undefined` if the queue has never been used. */
export async function readQueueStatus(
  client: EngineClient,
  ref: QueueRef,
): Promise<AnyQueueStatus | undefined> {
  const status = await inspectorOf(client, ref).status();
  return status && { ...status, ...ref };
}

/** Finds those of the first queues that have stored schedules, among the ones that the caller may list. */
export async function readSchedulingQueues(client: EngineClient): Promise<SchedulingQueue[]> {
  const names = (await namesOf(client, "jobs", QUEUES_LISTED)) ?? [];
  const queues = await Promise.all(
    names.map(async (name) => ({ name, schedules: await countSchedules(client, name) })),
  );
  return queues.filter(({ schedules }) => schedules > 0);
}

/** Reads the status of up to `limit` queues of each kind. */
export async function readQueueList(client: EngineClient, limit: number): Promise<QueueList> {
  const [queues, unreadable]: [AnyQueueStatus[], QueueList["unreadable"][number][]] = [[], []];
  const [own, others] = await Promise.all([
    namesOf(client, "jobs", limit + 1),
    namesOf(client, "bullmq", limit + 1),
  ]);
  // Without permission for either kind, this read throws the store's own error.
  if (own === undefined && others === undefined) await queueNames(client, `${recipesRoot}jobs/`, 1);
  const named = [
    ["jobs", own],
    ["bullmq", others],
  ] as const;
  const refs = named.flatMap(([kind, names]) =>
    (names ?? []).slice(0, limit).map((name) => ({ kind, name })),
  );
  const read = (ref: QueueRef) =>
    readQueueStatus(client, ref).catch((error: unknown) => {
      // Any client can write a queue's keys, which must not hide the other queues.
      if (!isEngineError(error, "INVALID_RESPONSE") && !isEngineError(error, "VERSION_MISMATCH"))
        throw error;
      unreadable.push({ ...ref, message: error.message });
    });
  for (let at = 0; at < refs.length; at += queuesAtOnce) {
    const part = await Promise.all(refs.slice(at, at + queuesAtOnce).map(read));
    queues.push(...part.flatMap((status) => status ?? []));
  }
  const served = queues.filter(({ workerCount }) => workerCount > 0);
  return {
    queues: queues.map((status) => withHint(status, () => similarAmong(status, served))),
    unreadable,
    denied: named.flatMap(([kind, names]) => (names === undefined ? kind : [])),
    more: named.some(([, names = []]) => names.length > limit),
  };
}

/**
 * Returns a function that adds a hint to the reason "no worker", if a queue with a similar name has
 * workers. It reads nothing unless one of `explained` has that reason.
 */
export async function misspellingHint(
  client: EngineClient,
  ref: QueueRef,
  explained: readonly Explained[],
): Promise<<Item extends Explained>(item: Item) => Item> {
  if (!explained.some(({ reason }) => reason?.kind === "no-worker")) return (item) => item;
  const served: QueueRef[] = [];
  for (const kind of ["jobs", "bullmq"] as const) {
    for (const name of (await namesOf(client, kind, comparedMax)) ?? []) {
      if (similarAmong(ref, [{ kind, name }]) === undefined) continue;
      const prefix = recipePrefix(kind, name) + WORKERS;
      if ((await client.range({ prefix }, { countOnly: true })).count > 0)
        served.push({ kind, name });
    }
  }
  return (item) => withHint(item, () => similarAmong(ref, served));
}

/** Returns the sentence that points to the most similar of the `served` queues. */
function similarAmong(ref: QueueRef, served: readonly QueueRef[]): string | undefined {
  const others = served.filter(({ kind, name }) => kind !== ref.kind || name !== ref.name);
  const folded = (name: string) => name.toLowerCase();
  const best = nearest(
    folded(ref.name),
    others.map(({ name }) => folded(name)),
  );
  const similar = others.find(({ name }) => folded(name) === best);
  if (similar === undefined) return undefined;
  const name = JSON.stringify(similar.name);
  if (similar.kind === ref.kind)
    return `Queue ${name} has workers; is one of the names misspelled?`;
  const library = similar.kind === "bullmq" ? "BullMQ" : "d-engine/jobs";
  return `Queue ${name} of ${library} has workers, but the two libraries do not share queues.`;
}

function withHint<Item extends Explained>(item: Item, hintOf: () => string | undefined): Item {
  const hint = item.reason?.kind === "no-worker" ? hintOf() : undefined;
  if (hint === undefined) return item;
  return { ...item, reason: { ...item.reason, message: `${item.reason!.message} ${hint}` } };
}

/** Resolves to `undefined` if the caller may not list the queues. */
async function namesOf(client: EngineClient, kind: QueueKind, limit: number) {
  try {
    return await queueNames(client, `${recipesRoot}${kind}/`, limit);
  } catch (error) {
    if (isEngineError(error, "PERMISSION_DENIED")) return undefined;
    throw error;
  }
}
