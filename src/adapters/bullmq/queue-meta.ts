import { emit, wake } from "./events.ts";
import type { QueueKeys } from "./queue-keys.ts";
import type { Draft } from "./store/draft.ts";

/** BullMQ's settings of a queue, such as `paused`, `concurrency`, `max` and `duration`. */
export type Meta = Readonly<Partial<Record<string, string>>>;

/** The current window of a rate limit: the jobs started in it, and its end in Unix time. */
export interface RateWindow {
  readonly count: number;
  readonly until: number;
}

export function metaOf(draft: Draft, queue: QueueKeys): Meta {
  return draft.get<Meta>(queue.meta) ?? {};
}

/** Sets fields, or removes those given as `undefined`. Returns how many were added or removed. */
export function changeMeta(draft: Draft, queue: QueueKeys, fields: Meta): number {
  const meta = metaOf(draft, queue);
  const changed = Object.keys(fields).filter((name) => meta[name] !== fields[name]);
  if (changed.length === 0) return 0;
  const kept = Object.entries({ ...meta, ...fields }).filter(([, value]) => value !== undefined);
  draft.put(queue.meta, Object.fromEntries(kept));
  wake(draft, queue);
  return changed.filter((name) => meta[name] === undefined || fields[name] === undefined).length;
}

export function setPaused(draft: Draft, queue: QueueKeys, isPaused: boolean): void {
  changeMeta(draft, queue, { paused: isPaused ? "1" : undefined });
  emit(draft, queue, { event: isPaused ? "paused" : "resumed" });
}

/** Whether a pause, a global concurrency or a global rate limit restricts claims. */
export function hasLimits({ paused, concurrency, max }: Meta): boolean {
  return (paused ?? concurrency ?? max) !== undefined;
}

/** Reads BullMQ's `max` and `duration`, which may be text, as a claim does. */
export function rateOf(
  max: unknown,
  duration: unknown,
): { max: number; perMs: number } | undefined {
  const rate = { max: Number(max), perMs: Math.abs(Number(duration ?? 0)) };
  return Number.isFinite(rate.max + rate.perMs) ? rate : undefined;
}

/** Whether as many jobs are active as the queue's global concurrency allows. */
export function isMaxed(draft: Draft, queue: QueueKeys): boolean {
  const { concurrency } = metaOf(draft, queue);
  return concurrency !== undefined && draft.atLeast(queue.index.active, Number(concurrency));
}

/** Returns the window of the rate limit with the time that it has left, unless it has ended. */
export function rateWindowOf(
  draft: Draft,
  queue: QueueKeys,
): (RateWindow & { readonly leftMs: number }) | undefined {
  const window = draft.get<RateWindow>(queue.limiter);
  const leftMs = Math.ceil((window?.until ?? 0) - draft.attempt.clock.wallMs());
  return window !== undefined && leftMs > 0 ? { ...window, leftMs } : undefined;
}

/** Returns how long a limit of `max` jobs holds back the next job. */
export function rateDelayOf(draft: Draft, queue: QueueKeys, max: number): number {
  const window = rateWindowOf(draft, queue);
  return window !== undefined && window.count >= max ? window.leftMs : 0;
}
