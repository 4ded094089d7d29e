/*
 * What an export and an import must know about the keys of `queue()` and of BullMQ's queues.
 *
 * A worker may run during an import, and must not find a job before its data and steps. An export
 * therefore has three stages: all other keys, the keys through which workers find jobs, and those that
 * wake the workers. The keys of a job's journal come in the order of their revisions, and an import
 * gives them revisions in the same order.
 *
 * The times under `due/` are in the last stage, because a worker that acts on one moves keys of the second.
 * A schedule's time is not exported: an import derives it from the schedule, and writes both together.
 */

import { numberAt, sortable } from "../../jobs/core/sortable.ts";
import { BEFORE_ALL, journalOf } from "../../jobs/store/imported-jobs.ts";

export const QUEUE_ROOTS = ["_coordination/bullmq/", "_coordination/jobs/"] as const;

/** The key in a queue that records how far an import has come. */
export const IMPORT_MARK = "imported";

export const STAGE = { data: 0, index: 1, wake: 2 } as const;

export interface QueueKey {
  /** The prefix of the queue's keys. */
  readonly queue: string;
  readonly name: string;
  readonly isBullmq: boolean;
  /** The key without `queue`. */
  readonly rest: string;
  readonly stage: number;
  /** The prefix of the journal that the key is part of. */
  readonly journal: string | undefined;
}

const indexes =
  /^(?:open|orphans|schedule|unconfirmed|(?:completed|failed)(?:-v2)?|ready|delayed|active|waiting-children)\//;

/** Returns `undefined` if the key does not belong to a queue. */
export function queueKeyOf(key: string): QueueKey | undefined {
  const [queue, folder, name = ""] = /^_coordination\/(jobs|bullmq)\/([^/]+)\//.exec(key) ?? [];
  if (queue === undefined) return undefined;
  const rest = key.slice(queue.length);
  const wakes = /^(?:due\/|live\/(?:due\/|(?:wake|delay|orphans)$))/.test(rest);
  const stage = wakes ? STAGE.wake : indexes.test(rest) ? STAGE.index : STAGE.data;
  const steps = journalOf(rest);
  return {
    queue,
    name,
    isBullmq: folder === "bullmq",
    rest,
    stage,
    journal: steps && queue + steps,
  };
}

/** Whether the key is one that an import writes without a line for it. */
export function isDerived({ rest }: QueueKey): boolean {
  return rest === IMPORT_MARK || rest.startsWith("due/schedule/");
}

/** Whether the key is the record of a stored schedule. */
export function isSchedule({ isBullmq, rest }: QueueKey): boolean {
  return !isBullmq && rest.startsWith("schedule/");
}

/** A job needs its entry in an index, and a schedule its template, and the other way around. */
export type QueueFolder = "job" | "index" | "schedule" | "template";

export function folderOf(part: QueueKey): QueueFolder | undefined {
  const { rest, stage, isBullmq } = part;
  if (rest.startsWith("job/")) return "job";
  if (isSchedule(part)) return "schedule";
  if (!isBullmq && rest.startsWith("template/")) return "template";
  const isOfJobs = stage === STAGE.index && !/^(?:orphans|unconfirmed|schedule)\//.test(rest);
  return isOfJobs ? "index" : undefined;
}

/** Does for a BullMQ queue what `ImportedJobs` does for `queue()`. */
export function convertBullmq(key: string, value: Uint8Array): { key: string; value: Uint8Array } {
  if (key.startsWith("events/")) return { key: key.replace("/", `/${BEFORE_ALL}`), value };
  if (key.startsWith("ready/"))
    return { key: `ready/${positionOf(key.slice("ready/".length))}`, value };
  if (!key.startsWith("job/")) return { key, value };
  const record = JSON.parse(Buffer.from(value).toString()) as { index: string; position: string };
  if (record.index !== "ready") return { key, value };
  return {
    key,
    value: Buffer.from(JSON.stringify({ ...record, position: positionOf(record.position) })),
  };
}

/** `BEFORE_ALL` for the jobs at the front, whose orders are reversed. */
const reversedBeforeAll = "pz";

/** See adapters/src/bullmq/jobs/ready-position.ts. The front of a priority above 0 is sorted by id. */
function positionOf(position: string): string {
  const priority = numberAt(position, 0);
  const at = sortable(priority).length + 1;
  const inserted = position[at - 1] === "1" ? BEFORE_ALL : priority === 0 ? reversedBeforeAll : "";
  return position.slice(0, at) + inserted + position.slice(at);
}
