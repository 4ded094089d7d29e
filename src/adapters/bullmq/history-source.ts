import type { EngineClient } from "../../client/api/engine-client.ts";
import type { HistorySource } from "../../jobs/history/stored-history.ts";
import { isReversed, laneOf, readySince } from "./jobs/ready-position.ts";
import type { QueueKeys } from "./queue-keys.ts";

/** Describes a queue to the code that records and reads its history. */
export function historySourceOf(client: EngineClient, { root, index }: QueueKeys): HistorySource {
  return {
    client,
    prefix: root,
    waiting: { prefix: index.ready },
    placeOf(key) {
      const position = key.slice(index.ready.length);
      const lane = laneOf(position);
      return { since: readySince(position), lane, isNewestFirst: isReversed(lane) };
    },
  };
}
