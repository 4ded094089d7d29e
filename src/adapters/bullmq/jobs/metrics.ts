import type { QueueKeys } from "../queue-keys.ts";
import type { Draft } from "../store/draft.ts";

/** When the last data point was recorded, and the total at that time. */
interface Mark {
  readonly timestamp: number;
  readonly total: number;
}

/** The total is spread over this many keys, so that workers do not compare the same one. */
const counters = 16;
const minuteOf = (timestamp: number): number => Math.floor(timestamp / 60_000);

function totalOf(draft: Draft, prefix: string): number {
  let total = 0;
  for (let at = 0; at < counters; at++) total += draft.get<number>(`${prefix}count/${at}`) ?? 0;
  return total;
}

/** Counts a finished job. The first one of each minute records a data point per past minute. */
export function countFinished(
  draft: Draft,
  prefix: string,
  { now, pointsMax, rank }: { now: number; pointsMax: number; rank: number },
): void {
  const mark = draft.get<Mark>(`${prefix}mark`);
  if (mark === undefined) draft.put(`${prefix}mark`, { timestamp: now, total: 0 });
  else if (minuteOf(now) > minuteOf(mark.timestamp)) {
    const total = totalOf(draft, prefix);
    const minutes = Math.min(minuteOf(now) - minuteOf(mark.timestamp), pointsMax);
    const idle = new Array<number>(minutes - 1).fill(0);
    const points = idle.concat(total - mark.total, draft.get<number[]>(`${prefix}points`) ?? []);
    draft.put(`${prefix}points`, points.slice(0, pointsMax));
    draft.put(`${prefix}mark`, { timestamp: now, total });
  }
  const counter = `${prefix}count/${rank % counters}`;
  draft.put(counter, (draft.get<number>(counter) ?? 0) + 1);
}

/** Returns the total, the time and total of the last data point, and the points, newest first. */
export function metricsOf(draft: Draft, queue: QueueKeys, state: string): [number[], number[]] {
  const prefix = queue.metrics(state);
  const mark = draft.get<Mark>(`${prefix}mark`);
  const totals = [totalOf(draft, prefix), mark?.timestamp ?? 0, mark?.total ?? 0];
  return [totals, draft.get<number[]>(`${prefix}points`) ?? []];
}
