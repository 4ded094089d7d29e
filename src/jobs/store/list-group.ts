import { textOf } from "../../base/text.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { JobState, ListOptions } from "../api/job-types.ts";
import { countWithin } from "./bulk.ts";
import { type Entry, parse } from "./job-record.ts";
import { spanOf } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";
import { readIndex } from "./read-index.ts";
import {
  type JobHead,
  PAGE_BYTES_MAX,
  pageSpan,
  type ReadPage,
  readHeads,
  readWholeJobs,
  stateOf,
} from "./read-jobs.ts";

/** A job that may belong on the page. `position` is the cursor after it. */
interface Candidate extends Entry {
  readonly position: string;
}

/** Where no index knows the group, a page searches this many parts, each of up to `partJobs` jobs. */
const partsMax = 10;
const partJobs = 200;

/**
 * Lists the jobs of a group in one state. Those that hold its slots come first. Waiting jobs have an
 * index per group. Delayed jobs that have not started and finished jobs do not, and are searched for.
 */
export async function listGroup(
  store: QueueStore,
  state: JobState,
  group: string,
  { limit: given, after, ...bounds }: ListOptions,
): Promise<ReadPage> {
  const { keys } = store;
  const limit = given ?? 100;
  const slots = keys.slots(group);
  const cursor = typeof after === "string" ? keys.prefix + after : undefined;
  const isAtSlots = cursor === undefined || cursor.startsWith(slots);
  const holders = isAtSlots ? await slotHolders(store, state, slots, cursor, bounds) : [];
  const from = { after: isAtSlots ? undefined : after, wanted: limit + 1 - holders.length };
  const rest = await searchIndex(store, state, group, from, bounds);
  const found = [...holders, ...rest.found];
  const page = found.slice(0, Math.min(limit, countWithin(found, PAGE_BYTES_MAX)));
  const next = page.length < found.length ? page.at(-1)!.position : rest.stoppedAt;
  const jobs = await readWholeJobs(
    store,
    page.map(({ id }) => id),
    bounds,
  );
  return {
    jobs: jobs.flatMap((job) => (job?.info.state === state ? job : [])),
    next: next && keys.relative(next),
  };
}

/** A group has at most 1,000 slots. */
async function slotHolders(
  store: QueueStore,
  state: JobState,
  prefix: string,
  after: string | undefined,
  bounds: CallOptions,
): Promise<Candidate[]> {
  if (state === "completed" || state === "failed") return [];
  const span = { ...spanOf(prefix), ...(after !== undefined && { start: `${after}\u0000` }) };
  const { entries } = await store.read(span, { ...bounds, keysOnly: true });
  const ids = entries.map(({ key }) => textOf(key).slice(prefix.length));
  const holders: Candidate[] = [];
  for (let at = 0; at < ids.length; at += partJobs) {
    for (const job of await readHeads(store, ids.slice(at, at + partJobs), bounds)) {
      if (job === undefined || stateOf(job) !== state) continue;
      holders.push({ id: job.id, bytes: job.record.bytes, position: prefix + job.id });
    }
  }
  return holders;
}

/** Finds jobs without a slot. `stoppedAt` is set if there may be more. */
async function searchIndex(
  store: QueueStore,
  state: JobState,
  group: string,
  { after, wanted }: { readonly after: string | undefined; readonly wanted: number },
  bounds: CallOptions,
): Promise<{ found: Candidate[]; stoppedAt: string | undefined }> {
  const { keys } = store;
  const found: Candidate[] = [];
  if (state === "active") return { found, stoppedAt: undefined };
  const whole = state === "waiting" ? spanOf(keys.standby(group)) : keys.index(state);
  const belongs = (job: JobHead | undefined) => job?.record.group === group && !job.record.hasSlot;
  let cursor = after;
  for (let part = 0; part < partsMax && found.length < wanted; part++) {
    const span = pageSpan(keys, state, whole, cursor);
    const { entries, count } = await readIndex(store, keys, state, {
      ...bounds,
      ...span,
      limit: partJobs,
    });
    const listed = entries.map(({ value, position }) => ({ ...parse<Entry>(value), position }));
    const some = listed.slice(0, countWithin(listed, PAGE_BYTES_MAX));
    const heads = await readHeads(
      store,
      some.map(({ id }) => id),
      bounds,
    );
    found.push(...some.filter((_, at) => belongs(heads[at])));
    if (some.length === count) return { found, stoppedAt: undefined };
    cursor = keys.relative(some.at(-1)!.position);
  }
  return { found, stoppedAt: cursor && keys.prefix + cursor };
}
