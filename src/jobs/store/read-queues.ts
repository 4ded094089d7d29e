import type { EngineClient } from "../../client/api/engine-client.ts";
import type { QueueStatus } from "../api/inspection-types.ts";
import type { JobCounts } from "../api/job-types.ts";
import { numberAt, sortable } from "../core/sortable.ts";
import { countBackingOff } from "../inspect/scan/count-backing-off.ts";
import { sourceOf } from "../inspect/source-of.ts";
import { parse, type WaitingEntry } from "./job-record.ts";
import { parseConfig } from "./queue-config.ts";
import { type Span, spanOf } from "./queue-keys.ts";
import { QueueStore } from "./queue-store.ts";
import { type IndexPage, readIndex } from "./read-index.ts";
import { countJobs } from "./read-jobs.ts";
import { FAILED_UNDO_OFFSET } from "./undoing.ts";

/** A queue, as operators see it. */
export interface QueueSummary
  extends Pick<QueueStatus, "backingOff" | "isBackingOffPartial" | "failedUndos"> {
  readonly name: string;
  readonly isPaused: boolean;
  readonly counts: JobCounts;
  /** The number of registered workers. */
  readonly workers: number;
  /** Since when the oldest job at the front of a priority has waited, in ms since the epoch. */
  readonly oldestWaitingAt: number | undefined;
  /** When the newest of the failed jobs failed, in ms since the epoch. */
  readonly lastFailedAt: number | undefined;
}

/** How many priorities are searched for the oldest job, besides the last one. */
const prioritiesMax = 8;

/** Counts the stored schedules of a queue, with one read. */
export async function countSchedules(client: EngineClient, name: string): Promise<number> {
  const store = new QueueStore(client, name);
  return (await store.read({ prefix: store.keys.schedule("") }, { countOnly: true })).count;
}

export async function summarize(store: QueueStore): Promise<QueueSummary> {
  const [counts, [config], workers, oldestWaitingAt, failures] = await Promise.all([
    countJobs(store),
    store.values([store.keys.config]),
    store.read({ prefix: store.keys.workers }, { countOnly: true }),
    oldestWaiting(store),
    readFailed(store),
  ]);
  const { isPaused, pausedUntil = 0 } = parseConfig(config);
  return {
    name: store.name,
    isPaused: isPaused || pausedUntil > store.now(),
    counts,
    ...(await countBackingOff(sourceOf(store), counts.delayed)),
    workers: workers.count,
    oldestWaitingAt,
    ...failures,
  };
}

async function readFailed(
  store: QueueStore,
): Promise<Pick<QueueSummary, "lastFailedAt" | "failedUndos">> {
  const prefix = store.keys.finished("failed");
  const newest = (span?: Partial<Span>) =>
    readIndex(store, store.keys, "failed", { limit: 1, order: "descending", ...span });
  const timeOf = ({ entries: [one] }: IndexPage) => one && numberAt(one.position, prefix.length);
  const all = await newest();
  const lastFailedAt = timeOf(all);
  if (lastFailedAt === undefined || lastFailedAt < FAILED_UNDO_OFFSET) return { lastFailedAt };
  const boundary = prefix + sortable(FAILED_UNDO_OFFSET);
  const [owing, others] = await Promise.all([
    newest({ start: boundary }),
    newest({ end: boundary }),
  ]);
  return {
    lastFailedAt: Math.max(lastFailedAt - FAILED_UNDO_OFFSET, timeOf(others) ?? 0),
    failedUndos: owing.count,
  };
}

async function oldestWaiting(store: QueueStore): Promise<number | undefined> {
  const { keys } = store;
  const waiting = keys.index("waiting");
  const ready = spanOf(keys.ready);
  const first = async (start: string, end: string, order?: "descending") => {
    const { entries } = await readIndex(store, keys, "waiting", {
      start,
      end,
      limit: 1,
      ...(order && { order }),
    });
    return entries[0] && parse<WaitingEntry>(entries[0].value);
  };
  const fronts = [await first(ready.end, waiting.end)];
  let front = await first(ready.start, ready.end);
  for (let seen = 1; front !== undefined; seen++) {
    fronts.push(front);
    const last =
      seen === prioritiesMax ? await first(ready.start, ready.end, "descending") : undefined;
    if (seen > prioritiesMax) break;
    front = await first(keys.readyAt(last?.priority ?? front.priority + 1), ready.end);
  }
  const times = fronts.flatMap((entry) => entry?.since ?? []);
  return times.length === 0 ? undefined : Math.min(...times);
}
