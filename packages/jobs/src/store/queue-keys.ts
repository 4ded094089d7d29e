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
 *   unique/ID                  an id that is still refused, with a TTL
 *   use-reserve                never written; see `usingReserve`
 *   live/config                the settings
 *   live/worker/WORKER         a worker, bound to its lease
 *   live/permit/ORDER          an attempt that counts toward the rate limit, with a TTL
 *   live/{wake,delay,cancel}   written when a job becomes ready, is delayed, or is canceled
 *
 * Workers watch only `live/`. Counts come from the store's counting tree, so no key is a counter.
 */
import { recipePrefix, recipesRoot } from "@d-engine/coordination/internal";
import { PRIORITY_MAX } from "../api/argument-checks.js";
import type { JobState } from "../api/job-types.js";
import { LIVE, WORKERS } from "../core/presence.js";
import { sortable } from "../core/sortable.js";

export const queuesRoot = `${recipesRoot}jobs/`;

export interface Span {
  readonly start: string;
  readonly end: string;
}

/** Returns the keys with a prefix that ends in a slash. */
export function spanOf(prefix: string): Span {
  return { start: prefix, end: `${prefix.slice(0, -1)}0` };
}

export class QueueKeys {
  readonly prefix: string;
  readonly open: string;
  readonly ready: string;
  readonly delayed: string;
  readonly actives: string;
  readonly config: string;
  readonly workers: string;
  readonly permits: string;
  readonly wake: string;
  readonly delay: string;
  readonly cancel: string;

  /** Without a name, the keys have no prefix. */
  constructor(name: string | undefined) {
    const prefix = name === undefined ? "" : recipePrefix("jobs", name, "queue");
    this.prefix = prefix;
    this.open = `${prefix}open/`;
    this.ready = `${this.open}ready/`;
    this.delayed = `${this.open}delayed/`;
    this.actives = `${this.open}active/`;
    this.config = `${prefix}${LIVE}config`;
    this.workers = prefix + WORKERS;
    this.permits = `${prefix}${LIVE}permit/`;
    this.wake = `${prefix}${LIVE}wake`;
    this.delay = `${prefix}${LIVE}delay`;
    this.cancel = `${prefix}${LIVE}cancel`;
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

  /** The prefix of the ready jobs with this priority. */
  readyAt(priority: number): string {
    return this.ready + sortable(priority + PRIORITY_MAX);
  }

  standby(group: string): string {
    return `${this.open}standby/${encodeURIComponent(group)}/`;
  }

  slots(group: string): string {
    return `${this.prefix}slot/${encodeURIComponent(group)}/`;
  }

  next(group: string): string {
    return `${this.prefix}next/${group}`;
  }

  finished(state: "completed" | "failed"): string {
    return `${this.prefix}${state}/`;
  }

  /** The index keys of the jobs in a state. */
  index(state: JobState): Span {
    if (state === "waiting") return { start: this.ready, end: `${this.open}standby0` };
    if (state === "active" || state === "delayed") return spanOf(`${this.open}${state}/`);
    return spanOf(this.finished(state));
  }

  /** Strips the prefix, for a key that is stored in a value. */
  relative(key: string): string {
    return key.slice(this.prefix.length);
  }
}

/** The keys of any queue without its prefix, as an exchange names them. */
export const RELATIVE_KEYS = new QueueKeys(undefined);
