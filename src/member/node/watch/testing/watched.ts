import type { KvEvent } from "../../../../store/kv/history/kv-event.ts";
import { recordValue } from "../../../../store/kv/records/record.ts";
import { stringToKey } from "../../../../wire/codec/key-string.ts";
import { VirtualClock } from "../../driver/testing/virtual-clock.ts";
import type { LocalWatch, WatchSpec } from "../local-watch.ts";
import { WATCH_DEFAULTS, type WatchBounds } from "../watch-bounds.ts";
import { WatchHub } from "../watch-hub.ts";
import { prefixSpan } from "../watch-span.ts";
import { EventLog } from "./event-log.ts";

export interface HubParts {
  readonly clock: VirtualClock;
  readonly log: EventLog;
  readonly hub: WatchHub;
}

export function startHub(options: Partial<WatchBounds> = {}, unreadBytesMax?: number): HubParts {
  const clock = new VirtualClock();
  const log = new EventLog();
  const hub = new WatchHub({
    source: log,
    clock,
    options: { ...WATCH_DEFAULTS, ...options },
    keyBytesMax: 100,
    holdFiles: () => log.holdFiles(),
    ...(unreadBytesMax === undefined ? {} : { unreadBytesMax }),
  });
  return { clock, log, hub };
}

type Rest = Omit<WatchSpec, "key" | "rangeEnd">;

export function oneKey(key: string, rest: Rest = {}): WatchSpec {
  return { key: stringToKey(key), rangeEnd: undefined, ...rest };
}

export function prefixed(prefix: string, rest: Rest = {}): WatchSpec {
  return { ...prefixSpan(stringToKey(prefix)), ...rest };
}

export function between(from: string, to: string, rest: Rest = {}): WatchSpec {
  return { key: stringToKey(from), rangeEnd: stringToKey(to), ...rest };
}

/** Formats a put as `3 k=v` and a delete as `4 k`, with any previous value in parentheses. */
export function eventText({ revision, key, record, previous }: KvEvent): string {
  const now = record === undefined ? "" : `=${Buffer.from(recordValue(record)).toString()}`;
  const before = previous && ` (${Buffer.from(recordValue(previous)).toString()})`;
  return `${revision} ${key}${now}${before ?? ""}`;
}

/**
 * Drains the watch. Returns each batch as a list of events, and each progress message as its
 * revision.
 */
export function takeAll(watch: LocalWatch, bytesMax?: number): (string[] | number)[] {
  const taken: (string[] | number)[] = [];
  for (let next = watch.take(bytesMax); next !== undefined; next = watch.take(bytesMax)) {
    taken.push(next.kind === "progress" ? next.revision : next.events.map(eventText));
  }
  return taken;
}

/** Returns the error that ended a drained watch. */
export function endOf(watch: LocalWatch): unknown {
  try {
    watch.take();
  } catch (error) {
    return error;
  }
  return undefined;
}
