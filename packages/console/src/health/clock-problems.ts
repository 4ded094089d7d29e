import type { EngineClient } from "@d-engine/client";
import { AbstractKvClient } from "@d-engine/client/internal";
import { dateMsOf, recipePrefix } from "@d-engine/coordination/internal";
import { readNewestWorker } from "@d-engine/jobs/internal";
import type { AnyQueueStatus } from "../queue-types.js";
import type { Problem } from "./health-types.js";
import { spanText } from "./problems.js";

/** Clocks that are synchronized differ by far less. */
const leadMsMax = 30_000;

/** Reports each machine with a worker that has registered in this process's future. */
export async function readClockProblems(
  client: EngineClient,
  queues: readonly AnyQueueStatus[],
): Promise<Problem[]> {
  const served = queues.filter(({ workerCount }) => workerCount > 0);
  const workers = await Promise.all(
    served.map(({ kind, name }) => readNewestWorker(client, recipePrefix(kind, name))),
  );
  const now = dateMsOf(AbstractKvClient.clockOf(client));
  const ahead = workers.flatMap((one) => (one && one.since - now > leadMsMax ? [one] : []));
  return [...new Map(ahead.map((one) => [one.machine, one.since]))].map(([machine, since]) => ({
    severity: "error",
    area: "node",
    message:
      `The clock of a worker on ${machine ?? "another machine"} is at least ${spanText(since - now)} ahead of ` +
      "this process's clock, so it starts delayed jobs and ends sleeps early. Synchronize the clocks.",
  }));
}
