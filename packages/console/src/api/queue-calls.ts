import { EngineError } from "@d-engine/core";
import { queue } from "@d-engine/jobs";
import type { QueueInspector } from "@d-engine/jobs/internal";
import type { ChangeAnswer } from "../api-types.js";
import type { Fields } from "../http/read-json.js";
import { invalid } from "../http/refusal.js";
import type { CountAnswer } from "../queue-types.js";
import { inspectorOf } from "../queues/queue-catalog.js";
import { StoreClient } from "../store/store-client.js";
import { answer, type Call, type StoreContext } from "./call.js";
import { flagOf, textOf } from "./fields.js";
import { queueOf, stateOf } from "./queue-fields.js";
import { listAllQueues, readHistory, readJobPage, readQueuePage } from "./queue-pages.js";
import { summarizeQueues } from "./queue-summary.js";

/** The calls that show and change job queues. */
export const QUEUE_CALLS: readonly (readonly [string, Call<StoreContext>])[] = [
  ["/api/queues", answer("readOnly", summarizeQueues)],
  ["/api/queue-list", answer("readOnly", listAllQueues)],
  ["/api/queue", answer("readOnly", readQueuePage)],
  ["/api/queue-history", answer("readOnly", readHistory)],
  ["/api/job", answer("readOnly", readJobPage)],
  ["/api/retry-job", changeJob("retry")],
  ["/api/run-job", changeJob("runNow")],
  ["/api/cancel-job", changeJob("cancel")],
  ["/api/remove-job", changeJob("remove")],
  ["/api/retry-jobs", changeJobs((jobs) => jobs.retryAll())],
  ["/api/run-jobs", changeJobs((jobs) => jobs.runAllNow())],
  [
    "/api/remove-jobs",
    changeJobs((jobs, fields) => jobs.removeAll(stateOf(fields, queueOf(fields)))),
  ],
  ["/api/pause-queue", change(setPaused)],
  ["/api/send-signal", answer("full", sendSignal)],
];

function change(
  run: (jobs: QueueInspector, fields: Fields) => Promise<ChangeAnswer | CountAnswer>,
) {
  return answer<StoreContext>("full", async (fields, { store }) => {
    await using client = new StoreClient(store);
    return await run(inspectorOf(client, queueOf(fields)), fields);
  });
}

function changeJob(method: "retry" | "runNow" | "cancel" | "remove") {
  return change(async (jobs, fields) => ({ changed: await jobs[method](textOf(fields, "id")) }));
}

function changeJobs(run: (jobs: QueueInspector, fields: Fields) => Promise<number>) {
  return change(async (jobs, fields) => ({ count: await run(jobs, fields) }));
}

async function setPaused(jobs: QueueInspector, fields: Fields): Promise<ChangeAnswer> {
  const paused = flagOf(fields, "paused");
  // Pausing a queue that has just been deleted would create it again.
  if ((await jobs.status()) === undefined)
    throw new EngineError("KEY_NOT_FOUND", `there is no queue ${JSON.stringify(jobs.name)}`);
  await (paused ? jobs.pause() : jobs.resume());
  return { changed: true };
}

/** `value` is JSON text, because the body of a call may have only a few values. */
async function sendSignal(fields: Fields, { store }: StoreContext): Promise<ChangeAnswer> {
  const { kind, name } = queueOf(fields);
  if (kind === "bullmq") throw invalid("the jobs of BullMQ have no signals");
  const [id, signal, text] = [
    textOf(fields, "id"),
    textOf(fields, "signal"),
    textOf(fields, "value"),
  ];
  await using client = new StoreClient(store);
  return { changed: await queue(client, name).send(id, signal, signalValue(text)) };
}

/** Parses the value of a signal that a person has typed. An empty text stands for `null`. */
export function signalValue(text: string): unknown {
  try {
    return text.trim() === "" ? null : JSON.parse(text);
  } catch {
    throw invalid('the value of a signal must be JSON, such as true, "text" or {"by":"ann"}');
  }
}
