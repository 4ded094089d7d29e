import type { CallOptions } from "../../client/api/client-types.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { dateMsOf } from "../../coordination/recipe-ports.ts";
import type { QueueMinute } from "../api/inspection-types.ts";
import {
  HISTORY,
  type HistorySource,
  MINUTE_MS,
  MINUTES,
  minuteOf,
  Tallies,
} from "./stored-history.ts";
import { countOlder, type ReadRange } from "./waiting-ages.ts";

/** Returns the last 60 minutes of a queue, oldest first. See `HistoryRecorder` for the method. */
export async function readHistory(
  source: HistorySource,
  bounds?: CallOptions,
): Promise<QueueMinute[]> {
  const { client, prefix } = source;
  const read: ReadRange = (keys, options) =>
    client.range(keys, { ...bounds, ...options, consistency: "linearizable" });
  const [stored, { count }] = await Promise.all([
    read({ prefix: prefix + HISTORY }),
    read(source.waiting, { countOnly: true }),
  ]);
  const tallies = Tallies.from(stored);
  const current = minuteOf(dateMsOf(AbstractKvClient.clockOf(client)));
  const minutes = Array.from({ length: MINUTES }, (_, at) => current - MINUTES + 1 + at);
  const ends = minutes.slice(1).map((minute) => minute * MINUTE_MS);
  // The index is read after the tallies, so that a job which starts in between is not in both.
  const older = await countOlder(read, source, count, ends);
  return minutes.map((minute, at) => {
    const { completed, failed, retried, started, waitedMs, backlog, sample } = tallies.at(minute);
    const still = older[at];
    // Only the sample includes jobs that have since been removed without starting.
    const past = still === undefined ? sample : Math.max(still + backlog, sample ?? 0);
    return {
      at: minute * MINUTE_MS,
      completed,
      failed,
      failedAttempts: failed + retried,
      waiting: minute === current ? count : past,
      waitMs: started === 0 ? undefined : Math.round(waitedMs / started),
    };
  });
}
