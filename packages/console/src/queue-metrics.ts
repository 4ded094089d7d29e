import type { KvQuery } from "@d-engine/codec";
import { invariant, realTime } from "@d-engine/core";
import {
  type BullmqSummary,
  type QueueSummary,
  readBullmqQueues,
  readQueues,
} from "@d-engine/jobs/internal";
import { readRange } from "@d-engine/kv";
import type { GaugeReading, Logger, StartedKvNode } from "@d-engine/server";
import type { ClientStore, ResultOf } from "./store/store.js";
import { StoreClient } from "./store/store-client.js";

/** Bounds the cost of a scrape, and the number of time series. */
const queuesMax = 100;
const rangeBytesMax = 64 * 1024;

interface QueuesReading {
  readonly queues: readonly QueueSummary[];
  readonly bullmq: readonly BullmqSummary[];
  readonly isComplete: boolean;
  readonly nowMs: number;
}

interface QueueMetric extends Omit<GaugeReading, "samples"> {
  readonly read: (reading: QueuesReading) => GaugeReading["samples"];
}

function perQueue(
  name: string,
  help: string,
  read: (queue: QueueSummary, nowMs: number) => number,
): QueueMetric {
  return {
    name,
    help,
    label: "queue",
    read: ({ queues, nowMs }) =>
      queues.map((queue) => ({ value: read(queue, nowMs), labels: { queue: queue.name } })),
  };
}

function countSamples({ name, counts }: QueueSummary | BullmqSummary): GaugeReading["samples"] {
  return Object.entries(counts).map(([state, value]) => ({
    value,
    labels: { queue: name, state },
  }));
}

/** The gauges of the job queues. */
export const QUEUE_METRICS: readonly QueueMetric[] = [
  {
    name: "queue_jobs",
    help: "jobs in a queue that are `waiting`, `delayed`, `active`, `completed` or `failed`",
    label: "queue,state",
    read: ({ queues }) => queues.flatMap(countSamples),
  },
  perQueue(
    "queue_oldest_waiting_age_seconds",
    "how long the oldest waiting job has been ready to run; 0 if none",
    ({ oldestWaitingAt }, nowMs) => Math.max(0, nowMs - (oldestWaitingAt ?? nowMs)) / 1_000,
  ),
  perQueue(
    "queue_last_failure_timestamp_seconds",
    "when the newest of the failed jobs ran out of attempts, in Unix seconds; 0 if none",
    ({ lastFailedAt }) => (lastFailedAt ?? 0) / 1_000,
  ),
  perQueue("queue_workers", "workers of a queue, in all processes", ({ workers }) => workers),
  perQueue("queue_paused", "1 if a queue is paused", ({ isPaused }) => Number(isPaused)),
  {
    name: "bullmq_jobs",
    help: "jobs in a BullMQ queue: the states of `queue_jobs`, and `waiting-children`",
    label: "queue,state",
    read: ({ bullmq }) => bullmq.flatMap(countSamples),
  },
  {
    name: "queues_omitted",
    help: `1 if queues are missing here, because there are more than ${queuesMax} or one is unreadable`,
    read: ({ isComplete }) => [{ value: Number(!isComplete) }],
  },
];

/** Returns a function that reads the gauges from a node's applied state. It needs no leader. */
export function queueGauges(
  started: StartedKvNode,
  logger: Pick<Logger, "warn">,
): () => Promise<readonly GaugeReading[]> {
  let isFailing = false;
  const read = async (): Promise<Omit<QueuesReading, "nowMs">> => {
    const client = new StoreClient(viewOf(started));
    try {
      const queues = await readQueues(client, { limit: queuesMax + 1 });
      const bullmq = await readBullmqQueues(client, { limit: queuesMax + 1 });
      isFailing = false;
      const isComplete = Math.max(queues.length, bullmq.length) <= queuesMax;
      return { queues: queues.slice(0, queuesMax), bullmq: bullmq.slice(0, queuesMax), isComplete };
    } catch (error) {
      // Any client can write a queue's keys, which must not take the node's other metrics down.
      if (!isFailing) logger.warn("cannot read the job queues for /metrics", { error });
      isFailing = true;
      return { queues: [], bullmq: [], isComplete: false };
    }
  };
  return async () => {
    const reading = { ...(await read()), nowMs: realTime.wallMs() };
    return QUEUE_METRICS.map(({ read, ...metric }) => ({ ...metric, samples: read(reading) }));
  };
}

/** Reads one revision directly, so that a scrape never waits and does not count as reads. */
function viewOf({ node }: StartedKvNode): ClientStore {
  const view = node.store.view();
  return {
    async query<Query extends KvQuery>(query: Query) {
      invariant(query.kind === "range", "metrics only read ranges");
      const range = readRange(view.state.records, view.revision, query, rangeBytesMax);
      return { kind: "range", ...range } as ResultOf<Query>;
    },
    getMulti: async (keys) => view.getMulti(keys),
    carry: () => Promise.reject(new Error("metrics must not write")),
  };
}
