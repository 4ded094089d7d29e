import { checkLeaseTtl } from "../../coordination/ownership/shared-lease-pool.ts";
import {
  absentClient,
  type EarlyCall,
  type Route,
  streams,
  waits,
} from "../../coordination/promised/with-client.ts";
import { QueueStore } from "../store/queue-store.ts";
import { EarlyWorker } from "../worker/early-worker.ts";
import { WorkerReports } from "../worker/worker-reports.ts";
import { checkWork, checkWorkInBatches } from "./argument-checks.ts";
import type { BatchOptions, Worker } from "./worker-types.ts";

/** Says what the methods of the queue `name` do before its client exists. */
export function queueRoutes(name: string) {
  const worker: Route = ({ gate, args, run }) => {
    const options = { ...(args[1] as BatchOptions<unknown>) };
    checkLeaseTtl(options.ttlMs ?? undefined);
    const reports = new WorkerReports(new QueueStore(absentClient(), name), options);
    return new EarlyWorker(
      gate,
      (client) => run(client, [args[0], options]) as Worker,
      (error) => reports.outage("a worker could not start", error),
    );
  };
  return {
    // The `timeoutMs` of a new job limits its attempts, not the call.
    add: waits({ data: 0 }),
    addMany: waits({ data: 0 }),
    work(call: EarlyCall) {
      checkWork(call.args[0], call.args[1] as never);
      return worker(call);
    },
    workInBatches(call: EarlyCall) {
      const [handler, options] = call.args;
      checkWorkInBatches({ handler, options, size: Object(options).size });
      return worker(call);
    },
    schedule: waits({ data: 2 }),
    getSchedule: waits({ bounds: 1 }),
    schedules: waits({ bounds: 0 }),
    pauseSchedule: waits(),
    resumeSchedule: waits(),
    removeSchedule: waits(),
    send: waits({ data: 2 }),
    post: waits({ data: 1 }),
    get: waits({ bounds: 1 }),
    inspect: waits(),
    status: waits(),
    result: waits({ bounds: 1 }),
    follow: streams({ bounds: 1 }),
    output: streams({ bounds: 1 }),
    events: streams({ bounds: 0 }),
    list: waits({ bounds: 1 }),
    failures: waits({ bounds: 0 }),
    search: waits({ bounds: 1 }),
    counts: waits({ bounds: 0 }),
    history: waits({ bounds: 0 }),
    cancel: waits(),
    remove: waits(),
    retry: waits(),
    runNow: waits(),
    retryAll: waits(),
    runAllNow: waits(),
    cancelAll: waits(),
    removeAll: waits(),
    delete: waits(),
    pause: waits(),
    resume: waits(),
    configure: waits({ data: 0 }),
  };
}
