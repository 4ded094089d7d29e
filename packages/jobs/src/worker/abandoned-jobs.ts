import { type ActiveEntry, isSuspect, parse, parseRecord, textOf } from "../store/job-record.js";
import { spanOf } from "../store/queue-keys.js";
import type { QueueStore } from "../store/queue-store.js";

/** After this many excused crashes, the next one counts. */
const excusedMax = 5;
/** A record may hold long errors, so few are read at once. */
const recordsMax = 100;

/** Returns all active jobs of the workers that have died. `limit` is the size of a page. */
export async function findAbandoned(store: QueueStore, limit: number): Promise<ActiveEntry[]> {
  const workers = [...new Set((await readActives(store, limit)).map(({ worker }) => worker))];
  if (workers.length === 0) return [];
  // Read the workers afterwards, so that a missing one cannot return.
  const found = await store.values(workers.map((id) => store.keys.workers + id));
  const dead = new Set(workers.filter((_, at) => found[at] === undefined));
  if (dead.size === 0) return [];
  // A worker may have claimed its last job after the first read.
  return (await readActives(store, limit)).filter(({ worker }) => dead.has(worker));
}

async function readActives(store: QueueStore, limit: number): Promise<ActiveEntry[]> {
  const actives: ActiveEntry[] = [];
  for (let span = spanOf(store.keys.actives); ; ) {
    const { entries, more } = await store.read(span, { limit });
    for (const { key, value } of entries)
      actives.push({ ...parse<ActiveEntry>(value), id: store.idOf({ key: textOf(key), value }) });
    if (!more) return actives;
    span = { ...span, start: `${textOf(entries.at(-1)!.key)}\u0000` };
  }
}

/**
 * Marks the suspects that a crash would fail, although another job is as likely to have caused it
 * (rule: crash-suspects). The marks must be stored before any job is recovered. Otherwise a worker that
 * continues the recovery could find one suspect left, and take it for the only one.
 */
export async function markExcused(
  store: QueueStore,
  abandoned: readonly ActiveEntry[],
  { limit, signal }: { readonly limit: number; readonly signal: AbortSignal },
): Promise<void> {
  const excused = await findExcused(store, abandoned);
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

async function findExcused(
  store: QueueStore,
  abandoned: readonly ActiveEntry[],
): Promise<ActiveEntry[]> {
  const crashed: { entry: ActiveEntry; crashes: number; isSuspect: boolean }[] = [];
  const atRisk: typeof crashed = [];
  for (let from = 0; from < abandoned.length; from += recordsMax) {
    const part = abandoned.slice(from, from + recordsMax);
    const stored = await store.values(part.map(({ id }) => store.keys.job(id)));
    for (const [at, entry] of part.entries()) {
      const record = stored[at] && parseRecord(stored[at]);
      if (!record?.crashes) continue;
      const { crashes, attempts, attemptsMax, excused = 0 } = record;
      const job = { entry, crashes, isSuspect: isSuspect(record) === true };
      crashed.push(job);
      if (attempts + 1 >= attemptsMax && excused < excusedMax) atRisk.push(job);
    }
  }
  const hasCompany = (job: (typeof crashed)[number]) =>
    crashed.some(
      (other) =>
        other !== job &&
        other.entry.worker === job.entry.worker &&
        (other.isSuspect || other.crashes >= job.crashes),
    );
  return atRisk.filter(hasCompany).map(({ entry }) => entry);
}
