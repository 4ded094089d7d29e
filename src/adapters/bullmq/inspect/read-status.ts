import type { QueueStatus, WorkerInfo } from "../../../jobs/api/inspection-types.ts";
import type { JobReason } from "../../../jobs/api/job-types.ts";
import { numberAt } from "../../../jobs/core/sortable.ts";
import type { InspectedState } from "../../../jobs/inspect/queue-inspector.ts";
import { readWorkers } from "../../../jobs/inspect/read-workers.ts";
import { type Capacity, capacityReason } from "../../../jobs/inspect/reasons.ts";
import { countBackingOff } from "../../../jobs/inspect/scan/count-backing-off.ts";
import type { JobRecord } from "../jobs/job-record.ts";
import { isReversed, laneOf, readySince } from "../jobs/ready-position.ts";
import { type Meta, type RateWindow, rateOf } from "../queue-meta.ts";
import { endOf, entriesOf } from "../store/cache.ts";
import { parsed } from "../store/reads.ts";
import type { QueueReader } from "./queue-reader.ts";
import { sourceOf } from "./source-of.ts";

export const STATES = [
  "waiting",
  "delayed",
  "active",
  "completed",
  "failed",
  "waiting-children",
] as const;

type Rate = QueueStatus["limits"]["rate"];

/** How many lanes are searched for the oldest job, besides the last one. */
const lanesMax = 8;

export async function readStatus(
  reader: QueueReader,
  name: string,
): Promise<QueueStatus<InspectedState> | undefined> {
  const { count, revision } = await reader.range(
    { prefix: reader.queue.root },
    { countOnly: true },
  );
  if (count === 0) return undefined;
  const countOf = async (state: InspectedState) =>
    [state, await reader.count(reader.index(state), { revision })] as const;
  const [counted, capacity, oldestWaitingAt, dueAt, lastFailedAt] = await Promise.all([
    Promise.all(STATES.map(countOf)),
    readCapacity(reader),
    oldestWaiting(reader),
    timeAtEdge(reader, "delayed", "ascending"),
    timeAtEdge(reader, "failed", "descending"),
  ]);
  const counts = Object.fromEntries(counted) as Record<InspectedState, number>;
  const { isPaused, workers, workerCount, concurrency, rate } = capacity;
  const hasWork = counts.waiting > 0 || (dueAt !== undefined && dueAt <= reader.now());
  const reason: JobReason | undefined = hasWork ? capacityReason(capacity) : undefined;
  const limits = { concurrency, rate, groupConcurrency: null, jobsMax: null };
  const times = { oldestWaitingAt, lastFailedAt };
  const [backoffs, longestRunning] = await Promise.all([
    countBackingOff(sourceOf(reader), counts.delayed),
    counts.active === 0 ? undefined : readLongestRunning(reader),
  ]);
  const details = { ...backoffs, ...(longestRunning && { longestRunning }) };
  return { name, counts, isPaused, workerCount, workers, limits, ...times, reason, ...details };
}

async function readLongestRunning(reader: QueueReader): Promise<QueueStatus["longestRunning"]> {
  const { queue } = reader;
  // A position has the last revision that its worker has seen, which may be long before the claim.
  const oldest = { orderBy: "createRevision", limit: 1 } as const;
  const id = entriesOf(await reader.range({ prefix: queue.index.active }, oldest))[0]?.text;
  if (id === undefined) return undefined;
  const record = parsed<JobRecord>((await reader.texts([queue.of("job", id)]))[0]);
  const startedAt = record?.index === "active" ? record.processedOn : undefined;
  return startedAt === undefined ? undefined : { id, startedAt };
}

/** Reads all that decides whether the queue can start a job. */
export async function readCapacity(reader: QueueReader): Promise<Capacity & { rate: Rate }> {
  const { client, queue, clock } = reader;
  const [[metaText, windowText], { workers, workerCount }, active] = await Promise.all([
    reader.texts([queue.meta, queue.limiter]),
    readWorkers(client, queue.root),
    reader.count(queue.index.active),
  ]);
  const meta = parsed<Meta>(metaText) ?? {};
  const window = parsed<RateWindow>(windowText);
  const rate = rateOf(meta.max, meta.duration) ?? rateOfWorkers(workers);
  const isOpen = window !== undefined && window.until > clock.wallMs();
  return {
    isPaused: meta.paused !== undefined,
    workers,
    workerCount,
    active,
    concurrency: meta.concurrency === undefined ? null : Number(meta.concurrency),
    rate,
    usedUpRate: isOpen ? usedUpRate(window, rate) : undefined,
  };
}

/** Workers count their starts in one window, so the highest of their limits is that of the queue. */
function rateOfWorkers(workers: readonly WorkerInfo[]): Rate {
  const rates = workers.flatMap(({ rate }) => rate ?? []);
  if (rates.length < workers.length) return null;
  return rates.sort((a, b) => b.max - a.max)[0] ?? null;
}

/** A worker without any limit ignores the window, even one that `rateLimit` has filled. */
function usedUpRate({ count, until }: RateWindow, rate: Rate): Capacity["usedUpRate"] {
  if (rate === null || count < rate.max) return undefined;
  return count === Number.MAX_SAFE_INTEGER ? { until } : { ...rate, until };
}

async function timeAtEdge(
  reader: QueueReader,
  state: "delayed" | "failed",
  order: "ascending" | "descending",
): Promise<number | undefined> {
  const prefix = reader.index(state);
  const key = await reader.edge({ prefix }, order);
  return key === undefined ? undefined : numberAt(key, prefix.length);
}

async function oldestWaiting(reader: QueueReader): Promise<number | undefined> {
  const { ready } = reader.queue.index;
  const times: (number | undefined)[] = [];
  for (let start = ready; times.length <= lanesMax;) {
    const order = times.length < lanesMax ? "ascending" : "descending";
    const key = await reader.edge({ start, end: endOf(ready) }, order);
    if (key === undefined) break;
    const lane = laneOf(key.slice(ready.length));
    const toOldest = isReversed(lane) ? "descending" : "ascending";
    const oldest = toOldest === order ? key : await reader.edge({ prefix: ready + lane }, toOldest);
    times.push(readySince((oldest ?? key).slice(ready.length)));
    start = endOf(ready + lane);
  }
  const known = times.filter((time) => time !== undefined);
  return known.length === 0 || known.length < times.length ? undefined : Math.min(...known);
}
