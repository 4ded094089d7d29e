import { realTime } from "../../../base/timing/real-time.ts";

/** The supported `grpc-encoding` values besides `identity`. A Map, since names are untrusted. */
export const DECOMPRESSORS: ReadonlyMap<string, "inflate" | "gunzip"> = new Map([
  ["deflate", "inflate"],
  ["gzip", "gunzip"],
]);

/** The value of the header `grpc-accept-encoding`. @internal */
export const ACCEPTED_ENCODINGS: readonly string[] = ["identity", ...DECOMPRESSORS.keys()];

/** Starts one decompression, and calls `done` when it finishes or is skipped. */
type Job = (done: () => void) => void;

/** Maximum concurrent decompressions. Password checks need the other two threads. */
const runningMax = 2;
/** Each stream queues at most one job, so the connection and call limits bound these queues. */
const queues = new Map<object, Job[]>();
let running = 0;

/** Runs `job` when the thread pool has capacity, serving connections round-robin. */
export function queueDecompression(connection: object, job: Job): void {
  const queue = queues.get(connection);
  if (queue === undefined) queues.set(connection, [job]);
  else queue.push(job);
  startJobs();
}

function startJobs(): void {
  for (const [connection, queue] of queues) {
    if (running >= runningMax) return;
    const job = queue.shift()!;
    queues.delete(connection);
    if (queue.length > 0) queues.set(connection, queue);
    running += 1;
    job(finished);
  }
}

function finished(): void {
  running -= 1;
  // Defer, because a long queue of canceled jobs would overflow the stack.
  realTime.queueMicrotask(startJobs);
}
