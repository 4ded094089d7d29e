import { invariant } from "../../base/invariant.ts";
import type { Logger } from "../../base/ports/logger.ts";
import { realTime } from "../../base/timing/real-time.ts";
import type { GaugeReading } from "../../member/server/observability/metric-row.ts";
import type { StartedKvNode } from "../../member/server/started-kv-node.ts";
import { readRange } from "../../store/kv/query/read-range.ts";
import { selectRange } from "../../store/kv/query/select-range.ts";
import type { KvQuery, SelectiveRangeQuery } from "../../wire/codec/kv-command.ts";
import type { ClientStore, ResultOf } from "../store/store.ts";
import { StoreClient } from "../store/store-client.ts";
import { readJobMetrics } from "./read-job-metrics.ts";

const rangeBytesMax = 1024 * 1024;
/** A scrape yields the event loop after a few milliseconds of work, measured in returned keys. */
const [workPerSlice, workPerRead] = [2_000, 10];

/** Returns a function that reads the job metrics from a node's applied state. It needs no leader. */
export function nodeJobMetrics(
  started: StartedKvNode,
  logger: Pick<Logger, "warn">,
): () => Promise<readonly GaugeReading[]> {
  let wasFailing = false;
  return async () => {
    const { readings, errors, unreadable } = await readJobMetrics(new StoreClient(viewOf(started)));
    // Any client can write a queue's keys, which must not take the node's other metrics down.
    const error = errors[0] ?? unreadable[0];
    if (error !== undefined && !wasFailing)
      logger.warn("cannot read all job queues and schedules for /metrics", { error });
    wasFailing = error !== undefined;
    return readings;
  };
}

/** Reads one revision directly, so that a scrape waits for no leader and does not count as reads. */
function viewOf({ node }: StartedKvNode): ClientStore {
  const view = node.store.view();
  let workLeft = workPerSlice;
  let nextSlice: Promise<void> | undefined;
  return {
    async query<Query extends KvQuery>(query: Query) {
      invariant(query.kind === "range", "metrics only read ranges");
      while (workLeft <= 0) {
        nextSlice ??= new Promise<void>((resolve) => realTime.setImmediate(resolve)).then(() => {
          [workLeft, nextSlice] = [workPerSlice, undefined];
        });
        await nextSlice;
      }
      const { records, revision } = view.state;
      const { selection }: SelectiveRangeQuery = query;
      const range =
        selection === undefined
          ? readRange(records, revision, query, rangeBytesMax)
          : selectRange({ records, revision, history: undefined }, query, selection, rangeBytesMax);
      workLeft -= workPerRead + range.entries.length;
      return { kind: "range", ...range } as ResultOf<Query>;
    },
    getMulti: async (keys) => view.getMulti(keys),
    carry: () => Promise.reject(new Error("metrics must not write")),
  };
}
