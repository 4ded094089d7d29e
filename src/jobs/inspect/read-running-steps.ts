import type { CallOptions } from "../../client/api/client-types.ts";
import type { JobInfo } from "../api/job-types.ts";
import { parse } from "../store/job-record.ts";
import type { RunningSteps } from "../store/journal-entry.ts";
import type { QueueStore } from "../store/queue-store.ts";

/** Resolves to `undefined` unless the job is active, and one of its steps has been running for long. */
export async function readRunningSteps(
  store: QueueStore,
  id: string,
  options?: CallOptions,
): Promise<JobInfo["runningSteps"]> {
  const [value] = await store.values([store.keys.runningSteps(id)], options);
  const stored = value && parse<RunningSteps>(value);
  if (!stored?.steps.length) return undefined;
  // A worker that has died leaves its list behind.
  const [claim] = (await store.read(store.keys.active(id), options)).entries;
  return claim?.createRevision === stored.token ? stored.steps : undefined;
}
