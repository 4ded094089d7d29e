import type { EngineClient } from "../../client/api/engine-client.ts";
import { recipePrefix } from "../../coordination/recipe-keys.ts";
import { type QueueTotals, readTotals } from "../../jobs/history/stored-totals.ts";
import type { AnyQueueStatus, QueueList } from "../queue-types.ts";
import { QUEUES_LISTED, readQueueList } from "../queues/queue-catalog.ts";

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
