import type { EngineClient } from "@d-engine/client";
import { recipePrefix } from "@d-engine/coordination/internal";
import { type QueueTotals, readTotals } from "@d-engine/jobs/internal";
import type { AnyQueueStatus, QueueList } from "../queue-types.js";
import { QUEUES_LISTED, readQueueList } from "../queues/queue-catalog.js";

export interface MeasuredQueue extends AnyQueueStatus {
  readonly totals: QueueTotals;
}

/** Lists the queues with their totals. `checkHealth` and the metrics both use it, so they agree. */
export async function measureQueues(
  client: EngineClient,
): Promise<QueueList & { readonly measured: readonly MeasuredQueue[] }> {
  const list = await readQueueList(client, QUEUES_LISTED);
  const measured = list.queues.map(async (queue) => {
    return { ...queue, totals: await readTotals(client, recipePrefix(queue.kind, queue.name)) };
  });
  return { ...list, measured: await Promise.all(measured) };
}
