import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { leadOverMajority } from "../../client/api/member-clocks.ts";
import { recipePrefix } from "../../coordination/recipe-keys.ts";
import { dateMsOf, scopeOf } from "../../coordination/recipe-ports.ts";
import { readNewestWorker } from "../../jobs/inspect/read-workers.ts";
import type { AnyQueueStatus } from "../queue-types.ts";
import type { Problem } from "./health-types.ts";
import { spanText } from "./problems.ts";

/** Clocks that are synchronized differ by far less. */
const leadMsMax = 30_000;

/** Reports the clocks that are far ahead: those of the members, of this process and of the workers. */
export async function readClockProblems(
  client: EngineClient,
  queues: readonly AnyQueueStatus[],
): Promise<Problem[]> {
  const ofMembers = await readMemberProblems(client);
  return ofMembers.length > 0 ? ofMembers : await readWorkerProblems(client, queues);
}

async function readMemberProblems(client: EngineClient): Promise<Problem[]> {
  const scope = scopeOf(client);
  if (scope?.memberClocks === undefined || scope.clusterState?.() === "alone") return [];
  const now = dateMsOf(AbstractKvClient.clockOf(client));
  const clocks = await scope.memberClocks();
  const named = clocks.map(({ id, wallMs = 0 }) => [`member ${id}`, wallMs] as const);
  const ahead = [...named, ["this process", now] as const].find(
    ([, wallMs]) => leadOverMajority(wallMs, clocks) > 0,
  );
  if (ahead === undefined) return [];
  const message =
    `The clock of ${ahead[0]} is ${spanText(leadOverMajority(ahead[1], clocks))} ahead of most members' ` +
    "clocks, so the jobs that it delays start late. Synchronize the clocks.";
  return [{ severity: "error", area: "node", message }];
}

/** Finds each machine with a worker that has registered in this process's future. */
async function readWorkerProblems(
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
      "this process's clock, so delayed jobs and sleeps may not keep their times. Synchronize the clocks.",
  }));
}
