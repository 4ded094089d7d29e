import { EngineError } from "../../base/errors.ts";
import {
  type ClaimedJob,
  EXTENDED,
  familyIdOf,
  type JobRecord,
  NEVER,
  parse,
  type StoredJob,
} from "./job-record.ts";
import { finishedStep, type StepEntry, type StoredStep } from "./journal-entry.ts";
import type { OpenWait, Pause } from "./outcome.ts";
import type { QueueChange } from "./queue-change.ts";
import { stepsMaxOf } from "./queue-config.ts";
import { readJournal, stepsWithOpenChildren } from "./read-journal.ts";
import { isUndoing } from "./undoing.ts";

/**
 * Ends a run that has paused. The job is delayed, unless something has come for it since the run last
 * checked: whatever comes later also sees the delayed job (rule: wait-meets-signal).
 */
export async function park(change: QueueChange, job: ClaimedJob, pause: Pause): Promise<void> {
  const { keys } = change.store;
  const { id, claim } = job;
  const { waits } = pause;
  const record = await change.extend(job);
  for (const [key, value] of pause.entries) change.draft.set(keys.entry(id, key), value);
  const news = await Promise.all([
    storeDeadlines(change, id, waits),
    waits.some(({ kind }) => kind === "message") && change.value(keys.message(id, pause.messages)),
    // A cancellation from before the claim was in the journal.
    claim.entry.isCanceling && !pause.knowsCancellation,
    haveEnded(change, record, waits),
  ]);
  const isOver = waits.length === 0 || news.some(Boolean);
  if (isOver) return change.end({ id, claim, record }, { kind: "released" });
  const failedSteps = await readFailedSteps(change, id, pause);
  change.end({ id, claim, record }, { kind: "parked", pause }, failedSteps);
}

/** Names the steps that wait after an error. Others have thrown `RetryLater`, or wait for an upgrade. */
async function readFailedSteps(
  { store }: QueueChange,
  id: string,
  { waits, entries }: Pause,
): Promise<string[]> {
  const names = waits.filter(({ kind }) => kind === "backoff").map(({ name }) => name);
  if (names.length === 0) return [];
  const stored = await store.values(names.map((name) => store.keys.entry(id, `step/${name}`)));
  const latest = new Map(entries);
  return names.filter((name, at) => {
    const written = latest.get(`step/${name}`);
    const value = written === undefined ? stored[at] : Buffer.from(written);
    return value !== undefined && parse<StepEntry>(value).error !== undefined;
  });
}

/** Stores the new sleeps and waits for signals. Returns whether one of the signals has come. */
async function storeDeadlines(
  change: QueueChange,
  id: string,
  all: readonly OpenWait[],
): Promise<boolean> {
  const { store, draft } = change;
  const waits = all.filter(({ kind }) => kind === "sleep" || kind === "signal");
  if (waits.length === 0) return false;
  const keys = waits.map(({ kind, name }) => store.keys.step(id, `${kind}/${name}`));
  const signals = { prefix: store.keys.step(id, "signal/") };
  if (waits.some(({ kind }) => kind === "signal"))
    draft.require({ key: signals, modRevision: { less: change.known.revision + 1 } });
  const values = await store.values(keys);
  for (const [at, { since, until }] of waits.entries())
    if (values[at] === undefined) draft.put(keys[at]!, JSON.stringify({ since, until }));
  return values.some((value) => value !== undefined && parse<StoredStep>(value).at !== undefined);
}

/** Returns whether all children of one of the waits have ended. If not, the commit checks that. */
async function haveEnded(
  { store, draft }: QueueChange,
  record: JobRecord,
  waits: readonly OpenWait[],
): Promise<boolean> {
  const familyId = familyIdOf(record)!;
  const steps = waits
    .filter(({ kind, until }) => kind === "children" && until === NEVER)
    .map(({ name }) => name);
  const open = await stepsWithOpenChildren(store, familyId, steps);
  if (open.size < steps.length) return true;
  for (const step of open)
    draft.require({ key: { prefix: store.keys.children(familyId, step) }, count: { greater: 0 } });
  return false;
}

/** Whether a job's handler may still get what is sent to it. */
export function isReachable(job: StoredJob | undefined): job is StoredJob {
  if (job === undefined || job.record.finishedAt !== undefined) return false;
  return !job.claim?.entry.isCanceled && !isUndoing(job.record);
}

/** Makes a job notice the signal or message that the change stores, and gives its record `fields`. */
export async function notifyJob(
  change: QueueChange,
  job: StoredJob,
  fields?: Partial<JobRecord>,
): Promise<void> {
  const { id, record, claim } = job;
  change.mayEvict = true;
  // The name does not matter, since a deploy may have changed what the handler waits for.
  if (record.waits?.some(({ kind }) => kind === "signal")) return change.promote(job, fields);
  if (record.version === EXTENDED && fields === undefined) return;
  await change.extend(job, fields);
  // The worker would otherwise end the attempt with the record that it has claimed.
  if (claim !== undefined)
    change.draft.put(change.store.keys.active(id), JSON.stringify(claim.entry));
}

/** Stores a signal for an unfinished job. Returns false if the job can no longer get it. */
export async function sendSignal(
  change: QueueChange,
  id: string,
  { name, json }: { readonly name: string; readonly json: string },
): Promise<boolean> {
  const { store, draft } = change;
  const key = store.keys.step(id, `signal/${name}`);
  const [job, stored] = await Promise.all([change.load(id), change.value<StoredStep>(key)]);
  if (!isReachable(job) || stored?.at !== undefined) return false;
  if ((stored?.until ?? NEVER) < store.now()) return false;
  if (stored === undefined) await checkSignalCount(change, id);
  const at = Math.max(store.now(), (stored?.openAt ?? 0) + 1);
  draft.put(key, finishedStep({ since: stored?.since, at }, json));
  await notifyJob(change, job);
  return true;
}

async function checkSignalCount({ store, known }: QueueChange, id: string): Promise<void> {
  const { count } = await store.read(
    { prefix: store.keys.step(id, "signal/") },
    { countOnly: true },
  );
  if (count < stepsMaxOf(known.config)) return;
  const message = `send: job ${JSON.stringify(id)} has ${count} signals, which is the limit (stepsMax); send only those that it waits for`;
  throw new EngineError("INVALID_REQUEST", message);
}

/**
 * Asks the handler to undo its work. A job that has done none is removed. Returns false if the handler has
 * got a cancellation already: a second one would interrupt the steps with which it answers the first.
 */
export async function cancelGracefully(change: QueueChange, job: StoredJob): Promise<boolean> {
  const { store, draft } = change;
  const { id, record, claim } = job;
  if (!isReachable(job)) return false;
  const key = store.keys.cancellation(id);
  if ((await change.value(key)) !== undefined) {
    const { entries } = await readJournal(store, job);
    return [...entries.values()].every(({ threw }) => threw !== "cancellation");
  }
  const journal = await store.read(store.keys.journal(id), { countOnly: true });
  if (claim === undefined && (record.startedAt === undefined || journal.count === 0)) {
    await change.remove(job);
    return true;
  }
  draft.put(key, JSON.stringify({ at: store.now() }));
  if (claim !== undefined)
    change.markActive({ id, record: await change.extend(job), claim }, { isCanceling: true });
  else if (record.state === "delayed" && record.waits?.[0]?.kind !== "job") change.promote(job);
  return true;
}

/**
 * Starts a delayed job now, and ends the waits `timed`: by default, its sleeps and backoffs. Returns
 * false if it has only other waits.
 */
export async function runNow(
  change: QueueChange,
  job: StoredJob,
  timed = job.record.waits?.filter(({ kind }) => kind === "sleep"),
): Promise<boolean> {
  const { store, draft } = change;
  if (job.record.state !== "delayed" || timed?.length === 0) return false;
  for (const { name, isBackoff } of timed ?? []) {
    if (!isBackoff) {
      const key = store.keys.step(job.id, `sleep/${name}`);
      const stored = await change.value<StoredStep>(key);
      draft.put(key, finishedStep({ since: stored?.since, at: store.now() }, undefined));
    } else {
      const key = store.keys.entry(job.id, `step/${name}`);
      const entry = await change.value<StepEntry>(key);
      if (entry !== undefined) draft.put(key, JSON.stringify({ ...entry, until: undefined }));
    }
  }
  change.promote(job);
  return true;
}
