import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { dateMsOf } from "../../coordination/recipe-ports.ts";
import { measureSchedules } from "../../coordination/schedule/measure-schedules.ts";
import type { GaugeReading } from "../../member/server/observability/metric-row.ts";
import { measureQueues } from "../health/measure-queues.ts";
import { JOB_METRICS } from "./job-metric-table.ts";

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
