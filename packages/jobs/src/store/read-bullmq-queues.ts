import type { EngineClient } from "@d-engine/client";
import { recipePrefix, recipesRoot } from "@d-engine/coordination/internal";
import { queueNames } from "./queue-names.js";

/** The index that the BullMQ backend keeps for each state. `waiting` includes prioritized jobs. */
const indexes = {
  waiting: "ready",
  delayed: "delayed",
  active: "active",
  completed: "completed",
  failed: "failed",
  "waiting-children": "waiting-children",
} as const;

/** A queue of the BullMQ backend, as operators see it. */
export interface BullmqSummary {
  /** `PREFIX:NAME` if the queue has a prefix other than BullMQ's default. */
  readonly name: string;
  readonly counts: Readonly<Record<keyof typeof indexes, number>>;
}

/** Counts the jobs of the first `limit` BullMQ queues. Each count may be of a different revision. */
export async function readBullmqQueues(
  client: EngineClient,
  { limit }: { readonly limit: number },
): Promise<BullmqSummary[]> {
  const summaries: BullmqSummary[] = [];
  for (const name of await queueNames(client, `${recipesRoot}bullmq/`, limit)) {
    const counts = Object.entries(indexes).map(async ([state, index]) => {
      const prefix = `${recipePrefix("bullmq", name)}${index}/`;
      return [state, (await client.range({ prefix }, { countOnly: true })).count];
    });
    summaries.push({ name, counts: Object.fromEntries(await Promise.all(counts)) });
  }
  return summaries;
}
