import type { IQueueBackend, JobJson, JobsOptions, ParentKeyOpts } from "bullmq";
import { refusals } from "../errors.ts";
import { numberOf } from "../numbers.ts";
import { type QueueKeys, sortKey } from "../queue-keys.ts";
import type { Draft } from "../store/draft.ts";
import { addChild, releaseIfDone } from "./children.ts";
import { type Addition, deduplicate } from "./deduplication.ts";
import { nextId } from "./job-ids.ts";
import { type NewJob, parentKeyOf } from "./job-record.ts";
import { queueNamed, StoredJob } from "./stored-job.ts";

/** A job as the application passed it, checked and copied. */
export interface Request extends Omit<Addition, "id"> {
  readonly id: string | undefined;
  readonly hasChildren: boolean;
  readonly deduplication: JobsOptions["deduplication"];
}

/** The parents that a flow may release once all its jobs are added. `undefined` vetoes one. */
type Releases = Map<string, StoredJob | undefined>;

/** Returns options as JSON. Fields that are `null` are left out, as Redis's scripts do. */
export function optsText(opts: JobsOptions): string {
  const text = JSON.stringify(opts);
  return text.includes(":null") ? JSON.stringify(opts, (_, value) => value ?? undefined) : text;
}

/** Returns the fields of a new job. Throws `INVALID_REQUEST` if it could not be queued. */
export function fieldsOf(name: string, opts: JobsOptions, addedAt: number): NewJob {
  const timestamp = numberOf(addedAt);
  const delay = numberOf(opts.delay ?? 0);
  const priority = numberOf(opts.priority ?? 0);
  for (const [what, value] of Object.entries({ delay, priority, timestamp })) sortKey(value, what);
  const deduplicationId = opts.deduplication?.id;
  return { name, opts: optsText(opts), timestamp, delay, priority, deduplicationId };
}

export function requestOf(
  job: JobJson,
  id: string | undefined,
  parentOpts?: ParentKeyOpts,
): Request {
  const { opts, parent, repeatJobKey } = job;
  return {
    id: id ? String(id) : undefined,
    fields: { ...fieldsOf(job.name, opts, job.timestamp), parent, repeatJobKey },
    data: job.data ?? "{}",
    lifo: Boolean(opts.lifo),
    hasChildren: Boolean(parentOpts?.addToWaitingChildren),
    deduplication: opts.deduplication && { ...opts.deduplication },
  };
}

/** Stores a job and queues it, without any checks. */
export function create(job: StoredJob, addition: Omit<Addition, "id">, hasChildren = false): void {
  const { draft, queue } = job;
  const { fields, data, lifo } = addition;
  draft.put(job.key, fields);
  draft.putText(queue.of("data", job.id), data);
  job.emit("added", { name: fields.name });
  if (hasChildren) {
    job.moveToTimed("waiting-children", fields.timestamp);
    job.emit("waiting-children");
  } else if (fields.delay > 0) job.delay(fields.timestamp, fields.delay);
  else {
    job.makeReady({ isFirst: lifo && !fields.priority });
    job.emit("waiting");
  }
}

/** Adds a job. Returns its id or that of its duplicate, or BullMQ's reason to refuse it. */
export function add(
  draft: Draft,
  queue: QueueKeys,
  request: Request,
  releases?: Releases,
): string | Error {
  const { fields, data, lifo, deduplication } = request;
  const link = fields.parent;
  const parent = link && new StoredJob(draft, queueNamed(draft, link.queueKey), link.id ?? "");
  if (parent?.exists === false) return refusals.noParent(parent.jobKey, "addJob");
  // As in Redis, a job with its own id also uses up a number.
  const number = nextId(draft, queue);
  let job = new StoredJob(draft, queue, request.id ?? number);
  while (draft.has(job.key, true)) {
    if (request.id !== undefined) return addDuplicate(job, fields, parent, releases);
    // A block of ids has outlived the obliteration of its queue.
    job = new StoredJob(draft, queue, nextId(draft, queue));
  }
  const otherId =
    deduplication && deduplicate(job, { id: job.id, fields, data, lifo }, deduplication);
  if (otherId !== undefined) return otherId;
  create(job, request, request.hasChildren);
  if (parent !== undefined) addChild(parent, "unprocessed", job);
  return job.id;
}

function addDuplicate(
  job: StoredJob,
  fields: NewJob,
  parent: StoredJob | undefined,
  releases: Releases | undefined,
): string | Error {
  if (parent !== undefined) {
    if (parentKeyOf(job.record) !== parent.jobKey && job.parent?.exists) {
      releases?.set(parent.jobKey, undefined);
      return refusals.otherParent(parent.jobKey);
    }
    const { index, returnvalue } = job.record;
    job.update({ parent: fields.parent });
    if (index !== "completed") addChild(parent, "unprocessed", job);
    else {
      addChild(parent, "processed", job, returnvalue);
      if (releases === undefined) releaseIfDone(parent, fields.timestamp);
      else if (!releases.has(parent.jobKey)) releases.set(parent.jobKey, parent);
    }
  }
  job.emit("duplicated");
  return job.id;
}

/** Adds the jobs of a flow, parents first. A refused job yields BullMQ's code instead of an id. */
export function addFlow(
  draft: Draft,
  jobs: readonly { readonly queue: string; readonly request: Request }[],
  now: number,
): Awaited<ReturnType<IQueueBackend["addFlow"]>> {
  const releases: Releases = new Map();
  const results = jobs.map(({ queue, request }): [null, string | number] => {
    const result = add(draft, queueNamed(draft, queue), request, releases);
    return [null, typeof result === "string" ? result : Number(Reflect.get(result, "code"))];
  });
  for (const parent of releases.values()) if (parent !== undefined) releaseIfDone(parent, now);
  return results;
}
