import { textOf } from "../../base/text.ts";
import type { QueueStatus } from "../api/inspection-types.ts";
import { type ActiveEntry, parse } from "../store/job-record.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { readRunningSteps } from "./read-running-steps.ts";

/** Finds the oldest claim. The store sorts the claims, of which there is at most one per slot. */
export async function readLongestRunning(
  store: QueueStore,
): Promise<QueueStatus["longestRunning"]> {
  const prefix = store.keys.actives;
  const [claim] = (await store.read({ prefix }, { orderBy: "createRevision", limit: 1 })).entries;
  if (claim === undefined) return undefined;
  const id = textOf(claim.key).slice(prefix.length);
  const { startedAt } = parse<ActiveEntry>(claim.value);
  const [step] = (await readRunningSteps(store, id)) ?? [];
  return { id, startedAt, ...(step && { step: step.name, stepStartedAt: step.startedAt }) };
}
