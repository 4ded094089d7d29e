import { realTime } from "../../base/timing/real-time.ts";
import { type Queue, queue } from "../../jobs/api/queue.ts";
import type { ChangeAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import type { QueueSchedulesAnswer, SchedulingQueue } from "../queue-types.ts";
import { misspellingHint, readQueueStatus, readSchedulingQueues } from "../queues/queue-catalog.ts";
import { StoreClient } from "../store/store-client.ts";
import { answer, type Call, type StoreContext } from "./call.ts";
import { flagOf, optionalTextOf, textOf } from "./fields.ts";
import { ownQueueName } from "./queue-fields.ts";
import { jsonText, nameBytesMax, valueChars } from "./queue-pages.ts";

const pageSchedules = 25;

/** The calls that show and change the stored schedules of queues. */
export const SCHEDULE_CALLS: readonly (readonly [string, Call<StoreContext>])[] = [
  ["/api/scheduling-queues", answer("readOnly", listSchedulingQueues)],
  ["/api/queue-schedules", answer("readOnly", readSchedulePage)],
  [
    "/api/pause-schedule",
    change((jobs, id, fields) =>
      flagOf(fields, "paused") ? jobs.pauseSchedule(id) : jobs.resumeSchedule(id),
    ),
  ],
  ["/api/remove-schedule", change((jobs, id) => jobs.removeSchedule(id))],
];

async function listSchedulingQueues(
  _: Fields,
  { store }: StoreContext,
): Promise<SchedulingQueue[]> {
  await using client = new StoreClient(store);
  return await readSchedulingQueues(client);
}

/** Returns a queue's status with a page of its schedules, which starts at `from` or after `after`. */
async function readSchedulePage(
  fields: Fields,
  { store }: StoreContext,
): Promise<QueueSchedulesAnswer> {
  const ref = { kind: "jobs", name: ownQueueName(fields, "stored schedules") } as const;
  const from = optionalTextOf(fields, "from");
  const after = from ?? optionalTextOf(fields, "after");
  await using client = new StoreClient(store);
  const jobs = queue(client, ref.name);
  const isId = from !== undefined && Buffer.byteLength(from) <= nameBytesMax;
  const [status, first, page] = await Promise.all([
    readQueueStatus(client, ref),
    isId ? jobs.getSchedule(from) : undefined,
    jobs.schedules({ limit: pageSchedules, ...(after !== undefined && { after }) }),
  ]);
  const schedules = [...(first ? [first] : []), ...page.schedules].map((schedule) => ({
    ...schedule,
    data: jsonText(schedule.data, valueChars.row),
  }));
  return {
    status: status ? (await misspellingHint(client, ref, [status]))(status) : null,
    schedules,
    next: page.next,
    now: realTime.wallMs(),
  };
}

function change(run: (jobs: Queue, id: string, fields: Fields) => Promise<boolean>) {
  return answer<StoreContext>("full", async (fields, { store }): Promise<ChangeAnswer> => {
    await using client = new StoreClient(store);
    const jobs = queue(client, ownQueueName(fields, "stored schedules"));
    return { changed: await run(jobs, textOf(fields, "id"), fields) };
  });
}
