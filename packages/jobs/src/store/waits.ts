import { EngineError } from "@d-engine/core";
import { type ClaimedJob, EXTENDED, NEVER, parse, type StoredJob } from "./job-record.js";
import { finishedStep, STEPS_MAX, type StepEntry, type StoredStep } from "./journal-entry.js";
import { refuseOlderWorkers } from "./older-workers.js";
import type { OpenWait, Pause } from "./outcome.js";
import type { QueueChange } from "./queue-change.js";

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
    ...waits
      .filter(({ kind, until }) => kind === "children" && until === NEVER)
      .map(({ name }) => haveEnded(change, keys.children(record.brood!, name))),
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

async function haveEnded({ store, draft }: QueueChange, prefix: string): Promise<boolean> {
  const { count } = await store.read({ prefix }, { countOnly: true });
  if (count > 0) draft.require({ key: { prefix }, count: { greater: 0 } });
  return count === 0;
}

/** Whether a job's handler may still get what is sent to it. */
export function isReachable(job: StoredJob | undefined): job is StoredJob {
  return job !== undefined && job.record.finishedAt === undefined && !job.claim?.entry.isCanceled;
}

/** Makes a job notice the signal or message that the change stores. */
export async function notifyJob(change: QueueChange, job: StoredJob): Promise<void> {
  const { id, record, claim } = job;
  change.mayEvict = true;
  if (record.version !== EXTENDED) {
    await change.extend(job);
    // The worker would otherwise end the attempt with the record that it has claimed.
    if (claim !== undefined)
      change.draft.put(change.store.keys.active(id), JSON.stringify(claim.entry));
  } else if (record.waits?.some(({ kind }) => kind === "signal")) {
    // The name does not matter, since a deploy may have changed what the handler waits for.
    change.promote(job);
  }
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
  const { claim } = job;
  if ((stored?.until ?? NEVER) < store.now()) return false;
  if (claim !== undefined && claim.entry.knows === undefined) {
    const message = `send: a worker of 0.3.0 is running job ${JSON.stringify(id)}, and cannot wait for signals; upgrade it`;
    throw new EngineError("VERSION_MISMATCH", message);
  }
  if (stored === undefined) await checkSignalCount(change, id);
  const at = Math.max(store.now(), (stored?.openAt ?? 0) + 1);
  draft.put(key, finishedStep({ since: stored?.since, at }, json));
  await notifyJob(change, job);
  return true;
}

async function checkSignalCount({ store }: QueueChange, id: string): Promise<void> {
  const { count } = await store.read(
    { prefix: store.keys.step(id, "signal/") },
    { countOnly: true },
  );
  if (count < STEPS_MAX) return;
  const message = `send: job ${JSON.stringify(id)} has ${count} signals, which is the limit; send only those that it waits for`;
  throw new EngineError("INVALID_REQUEST", message);
}

/** Asks the handler to undo its work. A job that has done none is removed. */
export async function cancelGracefully(change: QueueChange, job: StoredJob): Promise<boolean> {
  const { store, draft } = change;
  const { id, record, claim } = job;
  if (!isReachable(job)) return false;
  await refuseOlderWorkers(store, job, "cancel");
  const key = store.keys.cancellation(id);
  if ((await change.value(key)) !== undefined) return true;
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
