import type { EngineClient } from "@d-engine/client";
import { AbstractKvClient } from "@d-engine/client/internal";
import { dateMsOf, measureSchedules } from "@d-engine/coordination/internal";
import type { GaugeReading } from "@d-engine/server";
import { measureQueues } from "../health/measure-queues.js";
import { JOB_METRICS } from "./job-metric-table.js";

/** Bounds the cost of a scrape, and the number of time series. */
const schedulesMax = 100;

export interface JobMetrics {
  readonly readings: readonly GaugeReading[];
  /** The errors for which all queues, or all schedules, are missing. */
  readonly errors: readonly unknown[];
  /** Why single queues are missing. */
  readonly unreadable: readonly string[];
}

/** Reads the metrics of queues and schedules. Never rejects. */
export async function readJobMetrics(client: EngineClient): Promise<JobMetrics> {
  const errors: unknown[] = [];
  const omit = (error: unknown) => void errors.push(error);
  const [queues, schedules] = await Promise.all([
    measureQueues(client).catch(omit),
    measureSchedules(client, schedulesMax).catch(omit),
  ]);
  const unreadable =
    queues?.unreadable.map(({ name, message }) => `${JSON.stringify(name)}: ${message}`) ?? [];
  const reading = {
    queues: queues?.measured ?? [],
    schedules: schedules?.schedules ?? [],
    omitsQueues: !queues || queues.more || queues.denied.length + unreadable.length > 0,
    omitsSchedules: schedules?.more ?? true,
    nowMs: dateMsOf(AbstractKvClient.clockOf(client)),
  };
  const readings = JOB_METRICS.map(({ read, ...metric }) => ({
    ...metric,
    samples: read(reading),
  }));
  return { readings, errors, unreadable };
}
