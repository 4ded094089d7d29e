import { isEngineError } from "d-engine";
import type { EngineClient } from "d-engine/client";
import { loadBuild } from "../peers/load-build.ts";
import {
  type BenchQueue,
  delayMsOf,
  type JobLoad,
  type Payload,
  RECORD_PREFIX,
  SCHEDULE_CRON,
} from "./bench-queue.ts";

/** Only the loss of a killed worker's job is expected. */
function onError(error: unknown): void {
  if (!isEngineError(error, "LOCK_LOST")) console.error(error);
}

/** Opens a queue of this build, or of the one in `checkout`. */
export function openOwnQueue(
  client: EngineClient,
  load: JobLoad,
  checkout: string | undefined,
): BenchQueue {
  const jobs = loadBuild("d-engine/jobs", checkout).queue<Payload>(client, "bench");
  return {
    add: (data) =>
      data.dueMs === undefined ? jobs.add(data) : jobs.add(data, { delayMs: delayMsOf(data) }),
    addMany: (many) => jobs.addMany(many),
    work: (handler, { slots, ...lease }) =>
      jobs.work(
        (job) => {
          const { data, schedule } = job;
          if (load === "records")
            job.onComplete((tx) => tx.put(RECORD_PREFIX + data.number, data.text));
          return handler(schedule === undefined ? data : { ...data, dueMs: schedule.at.getTime() });
        },
        { concurrency: slots, ...lease, onError },
      ),
    async countUnfinished() {
      const { waiting, delayed, active, failed } = await jobs.counts();
      return waiting + delayed + active + failed;
    },
    takeRecords: () => client.deleteRange({ prefix: RECORD_PREFIX }),
    async schedule(payloads) {
      await Promise.all(
        payloads.map((data) => jobs.schedule(`s${data.number}`, SCHEDULE_CRON, data)),
      );
      const remove = ({ number }: Payload) => jobs.removeSchedule(`s${number}`);
      return { close: async () => void (await Promise.all(payloads.map(remove))) };
    },
  };
}
