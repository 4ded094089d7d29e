import type { CallOptions } from "../../client/api/client-types.ts";
import type { JobState } from "../api/job-types.ts";
import { sortable } from "../core/sortable.ts";
import { isBackingOff } from "../store/backoff.ts";
import { type Entry, NEVER, parse } from "../store/job-record.ts";
import { twinOf } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { readEntries, readHeads, stateOf } from "../store/read-jobs.ts";
import { readCurrentFailures } from "./read-current-failures.ts";
import type { JobSource } from "./scan/job-source.ts";

/** Lets the scans read one of d-engine's own queues. */
export function sourceOf(store: QueueStore, bounds?: CallOptions): JobSource<JobState> {
  const { keys } = store;
  return {
    // Jobs that wait without a deadline come last, and none of them backs off.
    delayed: [keys.delayed, twinOf(keys.delayed)].map((start) => ({
      start,
      end: start + sortable(NEVER),
    })),
    dataPrefix: keys.data(""),
    recordsPerRead: 100,
    range: (span, options) => store.read(span, { ...bounds, ...options }),
    idOfEntry: (value) => parse<Entry>(value).id,
    idOfData: (keyEnd) => keyEnd,
    page: (state, after, limit) => readEntries(store, state, after, { ...bounds, limit }),
    async records(ids) {
      const heads = await readHeads(store, ids, bounds);
      const existing = heads.filter((head) => head !== undefined);
      const current = await readCurrentFailures(store, existing, bounds);
      return heads.map((head) => {
        if (head === undefined) return undefined;
        const { failures, bytes } = current.shift()!;
        return {
          state: stateOf(head),
          group: head.record.group,
          isBackingOff: isBackingOff(head.record),
          failures,
          bytes: bytes + head.recordBytes,
        };
      });
    },
    data: (ids) =>
      store.values(
        ids.map((id) => keys.data(id)),
        bounds,
      ),
  };
}
