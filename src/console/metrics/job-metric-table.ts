import { DURATION_BOUNDS_MS, type Durations } from "../../coordination/internal/durations.ts";
import type { MeasuredSchedule } from "../../coordination/schedule/measure-schedules.ts";
import { RUN_OUTCOMES } from "../../coordination/schedule/run-totals.ts";
import { isFailing } from "../../jobs/history/failure-trend.ts";
import { ATTEMPT_OUTCOMES } from "../../jobs/history/stored-totals.ts";
import type { GaugeReading } from "../../member/server/observability/metric-row.ts";
import type { MeasuredQueue } from "../health/measure-queues.ts";
import type { QueueKind } from "../queue-types.ts";

export interface JobsReading {
  readonly queues: readonly MeasuredQueue[];
  readonly schedules: readonly MeasuredSchedule[];
  readonly omitsQueues: boolean;
  readonly omitsSchedules: boolean;
  readonly nowMs: number;
}

type Samples = GaugeReading["samples"];

interface JobMetric extends Omit<GaugeReading, "samples"> {
  readonly read: (reading: JobsReading) => Samples;
}

/** How to measure one queue or schedule. */
interface Measure<Item> extends Pick<GaugeReading, "kind" | "label"> {
  readonly read: (item: Item, nowMs: number) => Samples;
}

/** An unknown value has no sample. */
function gauge<Item>(
  read: (item: Item, nowMs: number) => number | boolean | undefined,
): Measure<Item> {
  return {
    read(item, nowMs) {
      const value = read(item, nowMs);
      return value === undefined ? [] : [{ value: Number(value) }];
    },
  };
}

/** Includes the zeros, because Prometheus sees no increase in the first sample of a series. */
function byOutcome(names: readonly string[]): Measure<MeasuredQueue | MeasuredSchedule> {
  return {
    kind: "counter",
    label: "outcome",
    read: ({ totals }) =>
      names.map((name, at) => {
        return { value: totals.outcomes[at] ?? 0, labels: { outcome: name.replace(" ", "_") } };
      }),
  };
}

function histogram(field: "ran" | "waited"): Measure<MeasuredQueue | MeasuredSchedule> {
  return { kind: "histogram", read: ({ totals }) => histogramSamples(totals[field]) };
}

function histogramSamples([sumMs = 0, ...counts]: Durations): Samples {
  let count = 0;
  const bounds = [...DURATION_BOUNDS_MS.map((ms) => String(ms / 1_000)), "+Inf"];
  const buckets = bounds.map((le, at) => {
    count += counts[at] ?? 0;
    return { suffix: "_bucket", labels: { le }, value: count } as const;
  });
  return [...buckets, { suffix: "_sum", value: sumMs / 1_000 }, { suffix: "_count", value: count }];
}

function per<Item>(
  noun: string,
  itemsOf: (reading: JobsReading) => readonly Item[],
  labelsOf: (item: Item) => Record<string, string>,
) {
  return (name: string, help: string, measure: Measure<Item>): JobMetric => ({
    ...measure,
    name,
    help,
    label: measure.label === undefined ? noun : `${noun},${measure.label}`,
    read: (reading) =>
      itemsOf(reading).flatMap((item) =>
        measure
          .read(item, reading.nowMs)
          .map((sample) => ({ ...sample, labels: { ...labelsOf(item), ...sample.labels } })),
      ),
  });
}

/** Only BullMQ's queues get the label `kind`, so that the released series keep their identity. */
const perQueue = per(
  "queue",
  ({ queues }) => queues,
  ({ name, kind }) => ({ queue: name, ...(kind === "bullmq" && { kind }) }),
);
const perSchedule = per(
  "schedule",
  ({ schedules }) => schedules,
  ({ name }) => ({ schedule: name }),
);

function jobCounts(kind: QueueKind, name: string, help: string): JobMetric {
  const samplesOf = ({ name: queue, counts }: MeasuredQueue) =>
    Object.entries(counts).map(([state, value]) => ({ value, labels: { queue, state } }));
  return {
    name,
    help,
    label: "queue,state",
    read: ({ queues }) => queues.filter((queue) => queue.kind === kind).flatMap(samplesOf),
  };
}

function secondsSince(at: number | undefined, nowMs: number): number {
  return Math.max(0, nowMs - (at ?? nowMs)) / 1_000;
}

/** The metrics of queues and schedules. All come from the store, so every process reports the same. */
export const JOB_METRICS: readonly JobMetric[] = [
  jobCounts(
    "jobs",
    "queue_jobs",
    "jobs in a queue that are `waiting`, `delayed`, `active`, `completed` or `failed`",
  ),
  jobCounts(
    "bullmq",
    "bullmq_jobs",
    "jobs in a BullMQ queue: the states of `queue_jobs`, and `waiting-children`",
  ),
  perQueue(
    "queue_attempts_total",
    "attempts by outcome: `completed`, `failed` without a retry, `retried` or `step_retried`",
    byOutcome(ATTEMPT_OUTCOMES),
  ),
  perQueue(
    "queue_failing",
    "1 if most of a queue's recent attempts have failed",
    gauge((queue, nowMs) => isFailing(queue.totals.trend, queue, nowMs)),
  ),
  perQueue(
    "queue_backing_off_jobs",
    "delayed jobs that wait after a failed attempt",
    gauge(({ backingOff }) => backingOff),
  ),
  perQueue(
    "queue_run_duration_seconds",
    "time from the start of a handler until it ends or pauses",
    histogram("ran"),
  ),
  perQueue(
    "queue_wait_duration_seconds",
    "time from when a job is ready to run until it starts",
    histogram("waited"),
  ),
  perQueue(
    "queue_oldest_waiting_age_seconds",
    "how long the oldest waiting job has been ready to run; 0 if none",
    gauge(({ oldestWaitingAt }, nowMs) => secondsSince(oldestWaitingAt, nowMs)),
  ),
  perQueue(
    "queue_last_failure_timestamp_seconds",
    "when the newest of the failed jobs ran out of attempts, in Unix seconds; 0 if none",
    gauge(({ lastFailedAt = 0 }) => lastFailedAt / 1_000),
  ),
  perQueue(
    "queue_workers",
    "workers of a queue, in all processes",
    gauge(({ workerCount }) => workerCount),
  ),
  perQueue(
    "queue_lacks_worker",
    "1 if a job is waiting or due, and no worker can run it",
    gauge(({ reason }) => reason?.kind === "no-worker"),
  ),
  perQueue(
    "queue_paused",
    "1 if a queue is paused",
    gauge(({ isPaused }) => isPaused),
  ),
  {
    name: "queues_omitted",
    help: "1 if queues are missing here, because there are more than 100 or one is unreadable",
    read: ({ omitsQueues }) => [{ value: Number(omitsQueues) }],
  },
  perQueue("queue_output_drops_total", "runs of jobs that could not store all their output", {
    kind: "counter",
    read: ({ kind, totals }) => (kind === "jobs" ? [{ value: totals.drops[0] ?? 0 }] : []),
  }),
  perSchedule(
    "schedule_runs_total",
    "runs by outcome: `done`, `failed`, `timed_out`, or `stopped` with their process",
    byOutcome(RUN_OUTCOMES),
  ),
  // Unlike the state, the error lasts while the next run is going.
  perSchedule(
    "schedule_failing",
    "1 if the last run has failed, timed out or stopped",
    gauge(({ error, state }) => error !== undefined || state === "stopped"),
  ),
  perSchedule(
    "schedule_overdue_seconds",
    "how long ago a run should have started, once that is over a minute; otherwise 0",
    gauge(({ missedAt }, nowMs) => secondsSince(missedAt, nowMs)),
  ),
  perSchedule("schedule_run_duration_seconds", "time that a run takes", histogram("ran")),
  perSchedule(
    "schedule_wait_duration_seconds",
    "time from when a run is due until it starts",
    histogram("waited"),
  ),
  {
    name: "schedules_omitted",
    help: "1 if schedules are missing here, because there are more than 100 or they cannot be read",
    read: ({ omitsSchedules }) => [{ value: Number(omitsSchedules) }],
  },
];
