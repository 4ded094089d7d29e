import type { WatchSpec } from "../../member/node/watch/local-watch.ts";
import type { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import {
  WatchCreateRequest_FilterType as Filter,
  type WatchCreateRequest,
} from "../../wire/proto/etcd.ts";
import { spanOf } from "../kv/spans.ts";
import { bounded } from "../numbers.ts";

/** The smallest key, used when a request gives none. */
const firstKey = Uint8Array.of(0);

/** A native watch spec, plus the options that only etcd has. */
export interface EtcdWatchSpec extends WatchSpec {
  /** Whether the client wants large responses split into fragments. */
  readonly isSplit: boolean;
  /** The start revision in the request, or 0. It stays the same when the watch is reopened. */
  readonly requestedStart: number;
  /** The store's revision at the time of the request. */
  readonly requestedAt: number;
  /** The compacted revision at the time of the request. As in etcd, its events have no `prev_kv`. */
  readonly compactedRevision: number;
}

/** Converts an etcd watch request to a native spec. */
export function specOf(
  request: WatchCreateRequest,
  store: Pick<KvStateMachine, "revision" | "oldestRevision" | "oldestEventRevision">,
): EtcdWatchSpec {
  const { key, rangeEnd, filters, prevKv, progressNotify } = request;
  return {
    ...spanOf({ key: key.length === 0 ? firstKey : key, rangeEnd }),
    startRevision: startOf(bounded(request.startRevision), store),
    prevKv,
    noPut: filters.includes(Filter.NOPUT),
    noDelete: filters.includes(Filter.NODELETE),
    progress: progressNotify,
    isSplit: request.fragment,
    requestedStart: bounded(request.startRevision),
    requestedAt: store.revision,
    compactedRevision: store.oldestRevision,
  };
}

/** Whether the range cannot contain any key. */
export function isEmptyRange({ key, rangeEnd }: WatchSpec): boolean {
  return rangeEnd !== undefined && rangeEnd.length > 0 && Buffer.compare(key, rangeEnd) >= 0;
}

/** Revision 1 of an initialized store has no events, so a watch from 1 can safely start at 2. */
function startOf(
  start: number,
  { oldestRevision, oldestEventRevision }: Parameters<typeof specOf>[1],
): number {
  const isWhole = oldestRevision <= 1 && oldestEventRevision === 2;
  return start === 1 && isWhole ? 2 : start;
}
