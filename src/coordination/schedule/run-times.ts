import type { CronTimes } from "./cron-times.ts";

/** An inclusive range of consecutive scheduled times that have run, in Unix milliseconds. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Maximum number of spans to keep. Each gap in the runs starts a new span. */
const spansMax = 8;

/**
 * Records that an occurrence has run. Keeping only the latest occurrence would not be enough: a
 * process with a fast clock may have run future ones, and those in between still need to run.
 */
export function withRun(
  runs: readonly Span[],
  slotMs: number,
  times: CronTimes,
  nowMs: number,
): readonly Span[] {
  if (wasRun(runs, slotMs)) return runs;
  const one = { fromMs: slotMs, toMs: slotMs };
  const joined: Span[] = [];
  for (const span of [...runs, one].sort((a, b) => a.fromMs - b.fromMs)) {
    const last = joined.at(-1);
    if (last === undefined || times.next(last.toMs) !== span.fromMs) joined.push(span);
    else joined[joined.length - 1] = { fromMs: last.fromMs, toMs: span.toMs };
  }
  return joined.length > spansMax ? shortened(joined, nowMs) : joined;
}

export function wasRun(runs: readonly Span[], slotMs: number): boolean {
  return runs.some(({ fromMs, toMs }) => fromMs <= slotMs && slotMs <= toMs);
}

/**
 * Reduces the number of spans by one: merges the two oldest if the gap between them is in the past,
 * or else removes the last span.
 */
function shortened(spans: readonly Span[], nowMs: number): readonly Span[] {
  const [first, second, ...rest] = spans;
  if (first === undefined || second === undefined) return spans;
  if (second.fromMs > nowMs) return spans.slice(0, -1);
  return [{ fromMs: first.fromMs, toMs: second.toMs }, ...rest];
}
