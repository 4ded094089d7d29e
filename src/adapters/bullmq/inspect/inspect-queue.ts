import { EngineError } from "../../../base/errors.ts";
import { checkOf, isOneOf } from "../../../client/api/arguments/checks.ts";
import { declareCall } from "../../../client/api/arguments/declare-call.ts";
import { checkNoOptions } from "../../../client/api/arguments/no-options.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import { waits, withClient } from "../../../coordination/promised/with-client.ts";
import { isClient } from "../../../coordination/recipe-checks.ts";
import { isListOptions } from "../../../jobs/api/argument-checks.ts";
import type { RetryAllOptions, RunAllNowOptions } from "../../../jobs/api/failure-types.ts";
import {
  checkFailures,
  checkListFilter,
  declareSearch,
  selectionOf,
} from "../../../jobs/api/selection-checks.ts";
import { readHistory } from "../../../jobs/history/read-history.ts";
import type { QueueInspector } from "../../../jobs/inspect/queue-inspector.ts";
import { groupFailures } from "../../../jobs/inspect/scan/group-failures.ts";
import { searchJobs } from "../../../jobs/inspect/scan/search-jobs.ts";
import { historySourceOf } from "../history-source.ts";
import { DEFAULT_PREFIX, listedName, QueueKeys } from "../queue-keys.ts";
import { QueueReader } from "./queue-reader.ts";
import { inspectJob, listJobs, loadPage } from "./read-jobs.ts";
import { readStatus, STATES } from "./read-status.ts";
import { Repairs } from "./repairs.ts";
import { sourceOf } from "./source-of.ts";

const isName = checkOf("a string that is not empty", (value) => {
  return typeof value === "string" && value !== "";
});
const isState = isOneOf(...STATES);
const checkQueue = declareCall("inspectQueue", { client: isClient, name: isName });
const checkSearch = declareSearch(isState);
const checkList = declareCall("list", { state: isState, options: isListOptions });

/**
 * Examines and repairs a BullMQ queue with the calls that d-engine's own queues have. It does not need
 * the `bullmq` package, and never creates the queue. `name` is the queue's name, or `PREFIX:NAME` if its
 * prefix is not `bull`. The calls that only read need no permission to write. `history` has the
 * limits of `Queue.history`.
 *
 * Changes follow BullMQ's rules, and emit its events:
 * - `retry` gives a job one more attempt, as `job.retry()` does.
 * - `cancel` and `remove` take the job's children along. They reject with `INVALID_REQUEST` if a worker
 *   has locked the job or a child, or the job is the next run of a job scheduler.
 * - `removeAll` works like `queue.clean`, and spares such jobs. It rejects if there are only those.
 * - `pause`, `resume` and the calls for all jobs reject with `KEY_NOT_FOUND` if the queue does not
 *   exist. The latter reject with `OUTCOME_UNKNOWN` if they stop halfway.
 *
 * @example
 * const mails = inspectQueue(engine.client(), "mails");
 * console.log((await mails.status())?.reason?.message); // "The queue has no worker."
 * await mails.retryAll();
 * @throws EngineError `INVALID_REQUEST` if the name is empty or too long
 */
export function inspectQueue(
  client: EngineClient | PromiseLike<EngineClient>,
  name: string,
  ...extra: []
): Required<QueueInspector> {
  checkNoOptions("inspectQueue", extra);
  checkQueue({ client, name });
  return withClient(client, (given) => newInspector(given, name), {
    status: waits(),
    list: waits({ bounds: 1 }),
    inspect: waits(),
    failures: waits({ bounds: 0 }),
    search: waits({ bounds: 1 }),
    history: waits(),
    retry: waits(),
    runNow: waits(),
    cancel: waits(),
    remove: waits(),
    retryAll: waits(),
    runAllNow: waits(),
    removeAll: waits(),
    pause: waits(),
    resume: waits(),
  });
}

function newInspector(client: EngineClient, name: string): Required<QueueInspector> {
  const queue = new QueueKeys(name.includes(":") ? name : `${DEFAULT_PREFIX}:${name}`);
  const listed = listedName(queue.qualifiedName);
  const reader = new QueueReader(client, queue);
  const repairs = new Repairs(reader);
  return {
    name: listed,
    status: plain("status", () => readStatus(reader, listed)),
    async list(state, options) {
      checkList({ state, options });
      checkListFilter(state, options);
      const { limit, after, explain, group, only, failure, ...bounds } = options ?? {};
      refuseGroup("list", options ?? {});
      return await listJobs(new QueueReader(client, queue, bounds), state, options ?? {});
    },
    inspect: withId("inspect", (id) => inspectJob(reader, id)),
    async failures(options) {
      checkFailures(options);
      const { limit, ...bounds } = options ?? {};
      return await groupFailures(sourceOf(new QueueReader(client, queue, bounds)), limit);
    },
    async search(text, options) {
      checkSearch({ text, options });
      const { state, limit, after, explain, ...bounds } = options ?? {};
      const bounded = new QueueReader(client, queue, bounds);
      return await searchJobs(sourceOf(bounded), text, options ?? {}, (matches) =>
        loadPage(bounded, matches, { state, explain }),
      );
    },
    history: plain("history", () => readHistory(historySourceOf(client, queue))),
    retry: withId("retry", (id) => repairs.retry(id)),
    runNow: withId("runNow", (id) => repairs.runNow(id)),
    cancel: withId("cancel", (id) => repairs.remove("cancel", id)),
    remove: withId("remove", (id) => repairs.remove("remove", id)),
    retryAll: async (options?: RetryAllOptions) =>
      await repairs.retryAll(ungrouped("retryAll", options)),
    runAllNow: async (options?: RunAllNowOptions) =>
      await repairs.runAllNow(ungrouped("runAllNow", options)),
    async removeAll(state, ...extra) {
      checkNoOptions("removeAll", extra);
      isState(state, "removeAll", "state");
      return await repairs.removeAll(state);
    },
    pause: plain("pause", () => repairs.pause(true)),
    resume: plain("resume", () => repairs.pause(false)),
  };
}

function withId<T>(call: string, run: (id: string) => Promise<T>): (id: string) => Promise<T> {
  return async (id, ...extra) => {
    checkNoOptions(call, extra);
    isName(id, call, "id");
    return await run(id);
  };
}

function plain<T>(call: string, run: () => Promise<T>): () => Promise<T> {
  return async (...extra) => {
    checkNoOptions(call, extra);
    return await run();
  };
}

function ungrouped(call: "retryAll" | "runAllNow", options: RunAllNowOptions | undefined) {
  const selection = selectionOf(call, options);
  refuseGroup(call, selection);
  return selection;
}

function refuseGroup(call: string, { group }: { readonly group?: string | undefined }): void {
  if (group === undefined || group === null) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `${call}: a BullMQ queue has no groups; leave out group`,
  );
}
