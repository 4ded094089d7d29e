import { textOf } from "../../base/text.ts";
import type { JobReason } from "../api/job-types.ts";
import { numberAt, sortable } from "../core/sortable.ts";
import { type Entry, parse } from "../store/job-record.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { type Capacity, capacityReason, timeText } from "./reasons.ts";

/**
 * Explains the stored schedules that are due while no worker can add their jobs, or resolves to
 * `undefined`. It takes one read if none is due, however many there are.
 */
export async function overdueScheduleReason(
  store: QueueStore,
  capacity: Capacity,
): Promise<JobReason | undefined> {
  const start = store.keys.due("schedule");
  const end = start + sortable(store.now() + 1);
  const { entries, count } = await store.read({ start, end }, { limit: 1 });
  const [first] = entries;
  if (first === undefined) return undefined;
  const workers = await store.read({ prefix: store.keys.workers }, { countOnly: true });
  if (workers.count > 0) return undefined;
  const id = JSON.stringify(parse<Entry>(first.value).id);
  const since = timeText(numberAt(textOf(first.key), start.length));
  const others = count === 1 ? "" : `, and ${count - 1} more ${count === 2 ? "is" : "are"} due`;
  const due = `Schedule ${id} has been due since ${since}${others}.`;
  const reason = capacityReason({ ...capacity, workerCount: 0 });
  return { ...reason, message: `${due} ${reason.message}` };
}
