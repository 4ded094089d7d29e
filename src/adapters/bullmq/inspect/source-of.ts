import { EngineError } from "../../../base/errors.ts";
import { textOf } from "../../../base/text.ts";
import type { InspectedState } from "../../../jobs/inspect/queue-inspector.ts";
import type { JobSource, ScannedJob } from "../../../jobs/inspect/scan/job-source.ts";
import type { JobRecord } from "../jobs/job-record.ts";
import { endOf, entriesOf } from "../store/cache.ts";
import { currentFailures, inspectedState, isBackingOff } from "./describe-job.ts";
import { JOBS_PER_READ, PAGE_BYTES_MAX, type QueueReader } from "./queue-reader.ts";

/** Lets the scans of d-engine's own queues read a BullMQ queue. */
export function sourceOf(reader: QueueReader): JobSource {
  const { queue } = reader;
  const { delayed } = queue.index;
  return {
    delayed: [{ start: delayed, end: endOf(delayed) }],
    dataPrefix: queue.of("data", ""),
    // A record is at most half of a job.
    recordsPerRead: 2 * JOBS_PER_READ,
    range: (span, options) => reader.range(span, options),
    idOfEntry: textOf,
    idOfData: decodeURIComponent,
    async page(state, after, limit) {
      const { span, order } = pageOf(reader, state, after);
      const page = await reader.range(span, { order, limit });
      const entries = entriesOf(page).map(({ key, text: id }) => {
        return { id, cursor: key.slice(queue.root.length), bytes: PAGE_BYTES_MAX / JOBS_PER_READ };
      });
      return { entries, count: page.count };
    },
    async records(ids) {
      const values = await reader.values(ids.map((id) => queue.of("job", id)));
      return values.map((value) => value && scanned(value));
    },
    data: (ids) => reader.values(ids.map((id) => queue.of("data", id))),
  };
}

function scanned(value: Uint8Array): ScannedJob {
  const record = JSON.parse(textOf(value)) as JobRecord;
  return {
    state: inspectedState(record),
    group: undefined,
    isBackingOff: isBackingOff(record),
    failures: currentFailures(record),
    bytes: value.length,
  };
}

function pageOf(reader: QueueReader, state: InspectedState, after: string | undefined) {
  const prefix = reader.index(state);
  const order = state === "completed" || state === "failed" ? "descending" : "ascending";
  const span = { start: prefix, end: endOf(prefix) };
  if (after === undefined) return { span, order } as const;
  const key = reader.queue.root + after;
  if (!key.startsWith(prefix) || key === prefix) {
    const message = `list: after must be the next of an earlier page of ${state} jobs`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const rest = order === "ascending" ? { start: `${key}\0` } : { end: key };
  return { span: { ...span, ...rest }, order } as const;
}
