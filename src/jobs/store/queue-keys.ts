/*
 * The keys of a queue, under `_coordination/jobs/NAME/`:
 *
 *   data/ID                    the payload, written once
 *   job/ID                     the `JobRecord`
 *   open/ready/PRIORITY+ORDER  \
 *   open/standby/GROUP/ORDER    |
 *   open/delayed/TIME+ORDER     | the index: each job has exactly one of these,
 *   open/active/ID              | whose value is an `Entry`
 *   completed/TIME+ORDER        |
 *   failed/TIME+ORDER          /
 *   slot/GROUP/ID              a job that counts toward `groupConcurrency`
 *   next/GROUP                 the one job of a group that has a slot but has not started
 *   starting/GROUP             the id of the group's job that is claimed, but whose handler has not been called
 *   permit/GROUP/ORDER         the start of an attempt that counts toward the group's rate, with a TTL
 *   due/KIND/TIME+NAME         a deadline, or the next time of a schedule or a group; see due-keys.ts
 *   schedule/ID, template/ID   a stored schedule; see schedules.ts
 *   unique/ID                  an id that is still refused, with a TTL
 *   dedupe/KEY                 the unfinished jobs with a `dedupe` key
 *   progress/ID                the last report of a job
 *   step/ID/…                  the job's journal; see journal-entry.ts
 *   step/ID/_{output,source}/… the job's output; see stored-output.ts
 *   step/ID/_running           the steps that are taking long; see worker/step-tracker.ts
 *   step/ID/result/NAME/INDEX  the `ChildResult` of a child that has ended
 *   child/FAMILY/NAME/INDEX     a child that has not; see family.ts
 *   child/FAMILY/~ID            a child whose journal outlasts it; see retained-journals.ts
 *   orphans/FAMILY              children that are to be canceled
 *   unconfirmed/WORKER/TIME+ID a pause that may have come too early; see worker/pause-monitor.ts
 *   history/N                  recent figures, and totals; see history/stored-history.ts
 *   use-reserve[/PERCENT]      never written; see `usingReserve`
 *   imported                   how far an import has come; see d-engine/src/export/queue-imports.ts
 *   probe                      never written; see worker/parent-access.ts
 *   live/config                the settings
 *   live/worker/WORKER         a worker, bound to its lease
 *   live/permit/ORDER          the start of an attempt that counts toward the rate limit, with a TTL
 *   live/{wake,delay,cancel}   written when a job becomes ready, is delayed, or is canceled
 *   live/orphans               written with an `orphans/` key
 *   live/due/KIND              written with a `due/` key
 *
 * The indexes of ready, delayed, completed and failed jobs each have a twin, such as `failed-v2/`, for
 * jobs of version 2. Workers of 0.3.0 do not look there (rule: hidden-from-old-workers).
 *
 * An ORDER begins with a revision, so imported-jobs.ts must know each place where one is sorted.
 *
 * Workers watch only `live/`. Counts come from the store's counting tree, so no key is a counter.
 */
import { recipePrefix, recipesRoot } from "../../coordination/recipe-keys.ts";
import { PRIORITY_MAX } from "../api/argument-checks.ts";
import type { JobState } from "../api/job-types.ts";
import { LIVE, WORKERS } from "../core/presence.ts";
import { sortable } from "../core/sortable.ts";
import { EXTENDED } from "./job-record.ts";

export const queuesRoot = `${recipesRoot}jobs/`;

export interface Span {
  readonly start: string;
  readonly end: string;
}

/** Returns the keys with a prefix that ends in a slash. */
export function spanOf(prefix: string): Span {
  return { start: prefix, end: `${prefix.slice(0, -1)}0` };
}

const twinEnding = "-v2/";

/** Returns the twin of an index prefix. It sorts directly before the index. */
export function twinOf(prefix: string): string {
  return prefix.slice(0, -1) + twinEnding;
}

/** Returns the one of an index and its twin that holds the jobs of `version`. */
export function indexFor(prefix: string, version: number | undefined): string {
  return version === EXTENDED ? twinOf(prefix) : prefix;
}

/** Makes a key part of user text that is not a prefix of any other. */
function delimited(text: string): string {
  return `${sortable(text.length)}${text}/`;
}

export class QueueKeys {
  readonly prefix: string;
  readonly open: string;
  readonly ready: string;
  readonly delayed: string;
  readonly actives: string;
  readonly standbys: string;
  readonly live: string;
  readonly config: string;
  readonly workers: string;
  readonly permits: string;
  readonly wake: string;
  readonly delay: string;
  readonly cancel: string;
  readonly orphans: string;
  readonly orphaned: string;

  /** Without a name, the keys have no prefix. */
  constructor(name: string | undefined) {
    const prefix = name === undefined ? "" : recipePrefix("jobs", name, "queue");
    this.prefix = prefix;
    this.open = `${prefix}open/`;
    this.ready = `${this.open}ready/`;
    this.delayed = `${this.open}delayed/`;
    this.actives = `${this.open}active/`;
    this.standbys = `${this.open}standby/`;
    this.live = prefix + LIVE;
    this.config = `${prefix}${LIVE}config`;
    this.workers = prefix + WORKERS;
    this.permits = `${prefix}${LIVE}permit/`;
    this.wake = `${prefix}${LIVE}wake`;
    this.delay = `${prefix}${LIVE}delay`;
    this.cancel = `${prefix}${LIVE}cancel`;
    this.orphans = `${prefix}orphans/`;
    this.orphaned = `${prefix}${LIVE}orphans`;
  }

  data(id: string): string {
    return `${this.prefix}data/${id}`;
  }

  job(id: string): string {
    return `${this.prefix}job/${id}`;
  }

  active(id: string): string {
    return this.actives + id;
  }

  unique(id: string): string {
    return `${this.prefix}unique/${id}`;
  }

  dedupe(key: string): string {
    return `${this.prefix}dedupe/${key}`;
  }

  progress(id: string): string {
    return `${this.prefix}progress/${id}`;
  }

  /** The prefix of all steps of a job, and of its children's results. */
  steps(id: string): string {
    return `${this.prefix}step/${delimited(id)}`;
  }

  /** The keys under `steps` that a later run depends on. The others are only for observers. */
  journal(id: string): Span {
    return { ...spanOf(this.steps(id)), start: `${this.steps(id)}a` };
  }

  output(id: string): string {
    return `${this.steps(id)}_output/`;
  }

  outputSources(id: string): string {
    return `${this.steps(id)}_source/`;
  }

  runningSteps(id: string): string {
    return `${this.steps(id)}_running`;
  }

  /** With `name` as `KIND/NAME`, the key of a step. Without it, the prefix of all. */
  step(id: string, name = ""): string {
    return `${this.steps(id)}own/${name}`;
  }

  /** The key of the journal entry `KIND/NAME`. */
  entry(id: string, name: string): string {
    return `${this.steps(id)}log/${name}`;
  }

  /** The key of a message, or the prefix of all messages of a job. */
  message(id: string, index?: number): string {
    return `${this.steps(id)}mail/${index === undefined ? "" : sortable(index)}`;
  }

  cancellation(id: string): string {
    return `${this.steps(id)}cancel`;
  }

  /** The prefix of the unconfirmed pauses of a worker, or of all workers. */
  unconfirmed(worker?: string): string {
    return `${this.prefix}unconfirmed/${worker === undefined ? "" : `${encodeURIComponent(worker)}/`}`;
  }

  /** The prefix of the results of a job's children, or of those of one step. */
  results(id: string, step?: string): string {
    return `${this.steps(id)}result/${step === undefined ? "" : delimited(step)}`;
  }

  /** The prefix of the unfinished children of a parent, or of those of one step. */
  children(familyId: string, step?: string): string {
    return `${this.prefix}child/${familyId}/${step === undefined ? "" : delimited(step)}`;
  }

  /** A child that has ended, but whose journal is retained. It sorts after the unfinished ones. */
  endedChild(familyId: string, id: string): string {
    return `${this.children(familyId)}~${id}`;
  }

  retained(id: string): string {
    return `${this.steps(id)}retained`;
  }

  /** The prefix of the ready jobs with this priority and version. */
  readyAt(priority: number, version?: number): string {
    return indexFor(this.ready, version) + sortable(priority + PRIORITY_MAX);
  }

  /** Returns the key that has the same place as that of a ready or delayed job, for a job of `version`. */
  placeFor(key: string, version: number): string {
    if (version !== EXTENDED) return key;
    const index = [this.ready, this.delayed].find((prefix) => key.startsWith(prefix));
    return index === undefined ? key : twinOf(index) + key.slice(index.length);
  }

  standby(group: string): string {
    return `${this.standbys}${encodeURIComponent(group)}/`;
  }

  slots(group: string): string {
    return `${this.prefix}slot/${encodeURIComponent(group)}/`;
  }

  next(group: string): string {
    return `${this.prefix}next/${group}`;
  }

  starting(group: string): string {
    return `${this.prefix}starting/${group}`;
  }

  /** The prefix of the permits of a group, or of all groups. */
  groupPermits(group?: string): string {
    return `${this.prefix}permit/${group === undefined ? "" : `${encodeURIComponent(group)}/`}`;
  }

  /** The prefix of one index of due times, or of all. */
  due(kind?: string): string {
    return `${this.prefix}due/${kind === undefined ? "" : `${kind}/`}`;
  }

  dueWake(kind: string): string {
    return `${this.prefix}${LIVE}due/${kind}`;
  }

  schedule(id: string): string {
    return `${this.prefix}schedule/${id}`;
  }

  template(id: string): string {
    return `${this.prefix}template/${id}`;
  }

  finished(state: "completed" | "failed"): string {
    return `${this.prefix}${state}/`;
  }

  /** The prefix of the index of a state. That of `waiting` leaves out the jobs on standby. */
  indexPrefix(state: JobState): string {
    if (state === "waiting") return this.ready;
    return state === "active" || state === "delayed"
      ? `${this.open}${state}/`
      : this.finished(state);
  }

  /** The index keys of the jobs in a state, apart from those in the twin. */
  index(state: JobState): Span {
    const span = spanOf(this.indexPrefix(state));
    return state === "waiting" ? { start: span.start, end: `${this.open}standby0` } : span;
  }

  /** Strips the prefix, for a key that is stored in a value. */
  relative(key: string): string {
    return key.slice(this.prefix.length);
  }
}

/** The keys of any queue without its prefix, as an exchange names them. */
export const RELATIVE_KEYS = new QueueKeys(undefined);
