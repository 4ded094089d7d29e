import { textOf } from "../../base/text.ts";
import { type ActiveEntry, isSuspect, parse, parseRecord } from "../store/job-record.ts";
import { spanOf } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";

/** After this many excused crashes, the next one counts. */
const excusedMax = 5;
/** A record may hold long errors, so few are read at once. */
const recordsMax = 100;

/** An active job of a dead worker. */
export interface Abandoned extends ActiveEntry {
  /** Whether the crash would fail it, although another job is as likely to be the cause. */
  needsExcuse?: boolean;
  /** Whether no suspect of its worker has started after it. */
  hasStartedLast?: boolean;
}

/** Returns all active jobs of the workers that have died. `limit` is the size of a page. */
export async function findAbandoned(store: QueueStore, limit: number): Promise<Abandoned[]> {
  const workers = [...new Set((await readActives(store, limit)).map(({ worker }) => worker))];
  if (workers.length === 0) return [];
  // Read the workers afterwards, so that a missing one cannot return.
  const found = await store.values(workers.map((id) => store.keys.workers + id));
  const dead = new Set(workers.filter((_, at) => found[at] === undefined));
  if (dead.size === 0) return [];
  // A worker may have claimed its last job after the first read.
  const actives = await readActives(store, limit);
  for (const one of dead)
    await assess(
      store,
      actives.filter(({ worker }) => worker === one),
    );
  return actives.filter(({ worker }) => dead.has(worker));
}

async function readActives(store: QueueStore, limit: number): Promise<ActiveEntry[]> {
  const actives: ActiveEntry[] = [];
  for (let span = spanOf(store.keys.actives); ;) {
    const { entries, more } = await store.read(span, { limit });
    for (const { key, value } of entries)
      actives.push({ ...parse<ActiveEntry>(value), id: store.idOf({ key: textOf(key), value }) });
    if (!more) return actives;
    span = { ...span, start: `${textOf(entries.at(-1)!.key)}\u0000` };
  }
}

/**
 * Stores the excuses (rule: crash-suspects). That must precede the recovery of any job. Otherwise a worker
 * that continues the recovery could find one suspect left, and take it for the only one.
 */
export async function markExcused(
  store: QueueStore,
  abandoned: readonly Abandoned[],
  { limit, signal }: { readonly limit: number; readonly signal: AbortSignal },
): Promise<void> {
  const excused = abandoned.filter(({ needsExcuse }) => needsExcuse);
  while (excused.length > 0) {
    const part = excused.splice(0, limit);
    await store.move(async (change) => {
      const marks = part.map(async ({ id, worker }) => {
        const key = store.keys.active(id);
        const entry = await change.value<ActiveEntry>(key);
        if (entry?.worker === worker && !entry.isExcused)
          change.draft.put(key, JSON.stringify({ ...entry, isExcused: true }));
      });
      await Promise.all(marks);
    }, signal);
  }
}

/** Compares the jobs of one dead worker, and fills in their fields. */
async function assess(store: QueueStore, jobs: readonly Abandoned[]): Promise<void> {
  const suspects: { job: Abandoned; crashes: number; isAtRisk: boolean }[] = [];
  let [crashesOfOthers, latestAt] = [0, 0];
  for (let from = 0; from < jobs.length; from += recordsMax) {
    const part = jobs.slice(from, from + recordsMax);
    const stored = await store.values(part.map(({ id }) => store.keys.job(id)));
    for (const [at, job] of part.entries()) {
      const record = stored[at] && parseRecord(stored[at]);
      if (record === undefined) continue;
      const { crashes = 0, attempts, attemptsMax, excused = 0 } = record;
      if (isSuspect(record)) {
        suspects.push({
          job,
          crashes,
          isAtRisk: attempts + 1 >= attemptsMax && excused < excusedMax,
        });
        latestAt = Math.max(latestAt, job.startedAt);
      } else crashesOfOthers = Math.max(crashesOfOthers, crashes);
    }
  }
  for (const { job, crashes, isAtRisk } of suspects) {
    job.needsExcuse = isAtRisk && (suspects.length > 1 || crashesOfOthers >= crashes);
    job.hasStartedLast = job.startedAt === latestAt;
  }
}
