import { EngineError } from "../../base/errors.ts";
import { type Queue, queue } from "../../jobs/api/queue.ts";
import { cancelAllIn, type QueueInspector } from "../../jobs/inspect/queue-inspector.ts";
import type { ChangeAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import { invalid } from "../http/refusal.ts";
import type { CountAnswer } from "../queue-types.ts";
import { inspectorOf } from "../queues/queue-catalog.ts";
import { StoreClient } from "../store/store-client.ts";
import { answer, type Call, type StoreContext } from "./call.ts";
import { flagOf, textOf } from "./fields.ts";
import { readJobOutput } from "./job-output.ts";
import { ownQueueName, queueOf, stateOf } from "./queue-fields.ts";
import { listAllQueues, readHistory, readJobPage, readQueuePage } from "./queue-pages.ts";
import { readFailureGroups, searchJobs } from "./queue-scans.ts";

/** The calls that show and change job queues. */
export const QUEUE_CALLS: readonly (readonly [string, Call<StoreContext>])[] = [
  ["/api/queue-list", answer("readOnly", listAllQueues)],
  ["/api/queue", answer("readOnly", readQueuePage)],
  ["/api/queue-history", answer("readOnly", readHistory)],
  ["/api/queue-failures", answer("readOnly", readFailureGroups)],
  ["/api/search-jobs", answer("readOnly", searchJobs)],
  ["/api/job", answer("readOnly", readJobPage)],
  ["/api/job-output", answer("readOnly", readJobOutput)],
  ["/api/retry-job", changeJob("retry")],
  ["/api/run-job", changeJob("runNow")],
  ["/api/cancel-job", changeJob("cancel")],
  ["/api/remove-job", changeJob("remove")],
  ["/api/retry-jobs", changeJobs((jobs) => jobs.retryAll())],
  ["/api/run-jobs", changeJobs((jobs) => jobs.runAllNow())],
  ["/api/end-backoffs", changeJobs((jobs) => jobs.runAllNow({ only: "backoff" }))],
  [
    "/api/retry-failure",
    changeJobs((jobs, fields) => jobs.retryAll({ failure: textOf(fields, "failure") })),
  ],
  [
    "/api/run-failure",
    changeJobs((jobs, fields) => jobs.runAllNow({ failure: textOf(fields, "failure") })),
  ],
  [
    "/api/cancel-jobs",
    changeJobs((jobs, fields) => cancelAllIn(jobs, stateOf(fields, queueOf(fields)))),
  ],
  [
    "/api/remove-jobs",
    changeJobs((jobs, fields) => jobs.removeAll(stateOf(fields, queueOf(fields)))),
  ],
  ["/api/pause-queue", change(setPaused)],
  ["/api/send-signal", changeOwnJob("signals", sendSignal)],
  ["/api/post-message", changeOwnJob("messages", postMessage)],
  ["/api/retry-from-step", changeOwnJob("steps", retryFromStep)],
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

function changeOwnJob(
  feature: string,
  run: (jobs: Queue, id: string, fields: Fields) => Promise<boolean>,
) {
  return answer<StoreContext>("full", async (fields, { store }): Promise<ChangeAnswer> => {
    await using client = new StoreClient(store);
    const jobs = queue(client, ownQueueName(fields, feature));
    return { changed: await run(jobs, textOf(fields, "id"), fields) };
  });
}

/** `value` is JSON text, because the body of a call may have only a few values. */
function sendSignal(jobs: Queue, id: string, fields: Fields): Promise<boolean> {
  return jobs.send(id, textOf(fields, "signal"), signalValue(textOf(fields, "value")));
}

function postMessage(jobs: Queue, id: string, fields: Fields): Promise<boolean> {
  return jobs.post(id, signalValue(textOf(fields, "value"), "message"));
}

/** `retry` checks the items of a list. */
function retryFromStep(jobs: Queue, id: string, fields: Fields): Promise<boolean> {
  const fromStep = Array.isArray(fields.fromStep) ? fields.fromStep : textOf(fields, "fromStep");
  return jobs.retry(id, { fromStep });
}

/** Parses the value of a signal or message that a person has typed. An empty text stands for `null`. */
export function signalValue(text: string, of = "signal"): unknown {
  try {
    return text.trim() === "" ? null : JSON.parse(text);
  } catch {
    throw invalid(`the value of a ${of} must be JSON, such as true, "text" or {"by":"ann"}`);
  }
}
