import type { KvLimits } from "../limits.ts";
import type { History } from "./history.ts";

/**
 * Returns the compaction revision that would free a quarter of the history limit, or `undefined` if
 * the history is within its limits.
 */
export function compactionDue(
  history: History,
  { historyEventsMax, historyBytesMax }: KvLimits,
): number | undefined {
  const { events, bytes } = history.size;
  if (events <= historyEventsMax && bytes <= historyBytesMax) return undefined;
  return history.boundaryFor({
    events: Math.floor(historyEventsMax * keptShare),
    bytes: Math.floor(historyBytesMax * keptShare),
  });
}

/** Share of the history limit that an automatic compaction keeps. */
const keptShare = 0.75;
