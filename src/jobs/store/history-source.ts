import type { HistorySource } from "../history/stored-history.ts";
import { parse, type WaitingEntry } from "./job-record.ts";
import type { QueueStore } from "./queue-store.ts";
import { wholeIndex } from "./read-index.ts";

/** Describes a queue to the code that records and reads its history. */
export function historySourceOf({ client, keys }: QueueStore): HistorySource {
  return {
    client,
    prefix: keys.prefix,
    waiting: wholeIndex(keys, "waiting"),
    placeOf(key, value) {
      const { since, priority } = parse<WaitingEntry>(value);
      // The folder is the ready index, its twin, or the standby line of a group.
      const folder = key.slice(0, key.lastIndexOf("/"));
      return {
        since,
        lane: key < keys.ready || key.startsWith(keys.ready) ? folder + priority : folder,
      };
    },
  };
}
