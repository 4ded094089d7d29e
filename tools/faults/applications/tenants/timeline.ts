/*
 * Replays the recorded history into the states of the queue. Only this file knows the queue's keys, and it
 * reads only those that say what exists: jobs, claims, workers, settings and schedules. It ignores the indexes,
 * slots and permits, whose effects the checks must judge.
 */
import type { Commit } from "./recorder.ts";
import { QUEUE_PREFIX } from "./site.ts";
import type { Script } from "./tenant-plan.ts";

export interface Rate {
  readonly max: number;
  readonly perMs: number;
}

export interface Config {
  readonly isPaused: boolean;
  readonly concurrency: number | null;
  readonly rate: Rate | null;
  readonly groupConcurrency: number;
  readonly groupRate?: Rate;
  readonly jobsMax: number;
}

export interface JobRecord {
  readonly state: "waiting" | "delayed" | "completed" | "failed";
  readonly group?: string;
  readonly hasSlot?: true;
  readonly addedAt: number;
  readonly runAt?: number;
  readonly finishedAt?: number;
  readonly deadline?: number;
  readonly crashes?: number;
  readonly error?: { readonly name: string; readonly message: string };
  readonly isResultDropped?: true;
  readonly schedule?: { readonly id: string; readonly at: number };
  readonly parent?: { readonly id: string; readonly index: number };
  readonly waits?: readonly { readonly kind: string; readonly why?: string }[];
  readonly undo?: { readonly state: string; readonly isCanceled?: true };
}

export interface Claim {
  /** The revision of the claim. */
  readonly token: number;
  readonly worker: string;
  readonly isCanceled?: true;
}

export interface StoredJob {
  readonly id: string;
  readonly script: Script;
  readonly record: JobRecord;
  readonly claim: Claim | undefined;
}

export interface StoredSchedule {
  readonly cron: string;
  readonly timezone: string;
  readonly missed: "run" | "skip";
  readonly graceMs: number;
  readonly isPaused?: true;
  readonly missedAt?: number;
  /** The name in the script of its jobs. */
  readonly name: string;
}

export interface State {
  readonly config: Config;
  readonly jobs: ReadonlyMap<string, StoredJob>;
  /** The records of the registered workers. */
  readonly workers: ReadonlyMap<string, object>;
  readonly schedules: ReadonlyMap<string, StoredSchedule>;
}

/** A commit, and what it has done to the queue. */
export interface Moment extends Commit {
  readonly before: State;
  readonly after: State;
  /** The jobs and the schedules whose keys it has written. */
  readonly jobs: readonly { id: string; before?: StoredJob; after?: StoredJob }[];
  readonly scheduleIds: readonly string[];
}

const empty: State = {
  config: { isPaused: false, concurrency: null, rate: null, groupConcurrency: 1, jobsMax: 100_000 },
  jobs: new Map(),
  workers: new Map(),
  schedules: new Map(),
};

const keyPattern = /^(job|data|open\/active|schedule|template|live\/worker|live\/config)\/?(.*)$/s;

export function isFinished({ record }: StoredJob): boolean {
  return record.state === "completed" || record.state === "failed";
}

export function isUndoing({ record }: StoredJob): boolean {
  return record.undo?.state === "running";
}

export function replay(commits: readonly Commit[]): Moment[] {
  const values = new Map<string, object>();
  let state = empty;
  return commits.map((commit) => {
    const before = state;
    const { jobIds, scheduleIds, workerIds } = apply(values, commit);
    const read = <Value>(key: string) => values.get(key) as Value;
    state = {
      config: read<Config | undefined>("live/config") ?? empty.config,
      jobs: updated(before.jobs, jobIds, (id) => {
        const [record, script] = [read<JobRecord>(`job/${id}`), read<Script>(`data/${id}`)];
        return record && { id, script, record, claim: read<Claim>(`open/active/${id}`) };
      }),
      workers: updated(before.workers, workerIds, (id) => read<object>(`live/worker/${id}`)),
      schedules: updated(before.schedules, scheduleIds, (id) => {
        const record = read<StoredSchedule>(`schedule/${id}`);
        return record && { ...record, name: read<Script>(`template/${id}`).name };
      }),
    };
    const jobs = [...jobIds].map((id) => {
      const [was, is] = [before.jobs.get(id), state.jobs.get(id)];
      return { id, ...(was && { before: was }), ...(is && { after: is }) };
    });
    return { ...commit, before, after: state, jobs, scheduleIds: [...scheduleIds] };
  });
}

/** Stores the values of a commit, and returns what they belong to. */
function apply(values: Map<string, object>, { revision, changes }: Commit) {
  const [jobIds, scheduleIds, workerIds] = [
    new Set<string>(),
    new Set<string>(),
    new Set<string>(),
  ];
  for (const { key: whole, value } of changes) {
    const key = whole.startsWith(QUEUE_PREFIX) ? whole.slice(QUEUE_PREFIX.length) : "";
    const [, kind, id = ""] = keyPattern.exec(key) ?? [];
    if (kind === undefined) continue;
    if (value === undefined) values.delete(key);
    else if (kind !== "open/active") values.set(key, JSON.parse(value));
    else {
      const { token = revision } = (values.get(key) ?? {}) as Partial<Claim>;
      values.set(key, { ...JSON.parse(value), token });
    }
    if (kind === "live/worker") workerIds.add(id);
    else if (kind === "schedule" || kind === "template") scheduleIds.add(id);
    else if (kind !== "live/config") jobIds.add(id);
  }
  return { jobIds, scheduleIds, workerIds };
}

function updated<Value>(
  map: ReadonlyMap<string, Value>,
  ids: ReadonlySet<string>,
  read: (id: string) => Value | undefined,
): ReadonlyMap<string, Value> {
  if (ids.size === 0) return map;
  const copy = new Map(map);
  for (const id of ids) {
    const value = read(id);
    if (value === undefined) copy.delete(id);
    else copy.set(id, value);
  }
  return copy;
}
