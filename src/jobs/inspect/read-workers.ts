import { textOf } from "../../base/text.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { processOf } from "../../coordination/ownership/process-label.ts";
import type { QueueStatus } from "../api/inspection-types.ts";
import { WORKERS, type WorkerCard } from "../core/presence.ts";
import { parse } from "../store/job-record.ts";

const workersMax = 100;

/** Lists the registered workers of the queue whose keys start with `queuePrefix`. */
export async function readWorkers(
  client: EngineClient,
  queuePrefix: string,
): Promise<Pick<QueueStatus, "workers" | "workerCount">> {
  const prefix = queuePrefix + WORKERS;
  const { entries, count } = await client.range({ prefix }, { limit: workersMax });
  const workers = entries.map(({ key, value }) => {
    const id = textOf(key).slice(prefix.length);
    const process = processOf(id);
    const { slots, rate }: Partial<WorkerCard> = value.length === 0 ? {} : parse(value);
    return { id, ...(process && { process }), slots, ...(rate && { rate }) };
  });
  return { workers, workerCount: count };
}

/** Returns the worker whose clock showed the latest time when it registered. */
export async function readNewestWorker(
  client: EngineClient,
  queuePrefix: string,
): Promise<{ readonly machine: string | undefined; readonly since: number } | undefined> {
  const prefix = queuePrefix + WORKERS;
  const { entries } = await client.range({ prefix }, { limit: workersMax });
  const workers = entries.map(({ key, value }) => {
    const { since = 0 }: Partial<WorkerCard> = value.length === 0 ? {} : parse(value);
    return { machine: processOf(textOf(key).slice(prefix.length))?.machine, since };
  });
  return workers.sort((a, b) => b.since - a.since)[0];
}
