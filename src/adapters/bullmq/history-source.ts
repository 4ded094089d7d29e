import type { EngineClient } from "@d-engine/client";
import type { HistorySource } from "@d-engine/jobs/internal";
import { isReversed, laneOf, readySince } from "./jobs/ready-position.js";
import type { QueueKeys } from "./queue-keys.js";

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
