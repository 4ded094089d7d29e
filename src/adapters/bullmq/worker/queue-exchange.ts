import type { Exchange } from "../../../client/api/kv/exchange.ts";
import { atMost, step, unchanged, variable } from "../../../jobs/core/exchanges.ts";
import { WORKERS } from "../../../jobs/core/presence.ts";
import type {
  ExchangeChange,
  ExchangeCondition,
  ExchangeTake,
  ExchangeTrim,
  ExchangeWrite,
} from "../../../wire/codec/exchange.ts";
import { maxEventsOf } from "../event-trimming.ts";
import type { Lock } from "../jobs/job-record.ts";
import { type QueueKeys, sortKey } from "../queue-keys.ts";
import { metaOf } from "../queue-meta.ts";
import type { Draft } from "../store/draft.ts";
import type { Claimant } from "./claim.ts";
import type { Keep } from "./retention.ts";

/** The jobs that one exchange claims. */
export interface Wanted extends Pick<Claimant, "options" | "terms" | "membership"> {
  readonly tokens: readonly string[];
}

export interface Parts {
  readonly wanted: Wanted | undefined;
  readonly trims: readonly ExchangeTrim[];
  /** Whether it is this exchange's turn to trim a long list of events. */
  readonly trimsEvents: boolean;
  /** If jobs end: whether delayed jobs keep the queue from counting as drained. */
  readonly drained: { readonly mindsDelayed: boolean } | undefined;
}

/** A limit of this many events may be exceeded by a few, as on Redis. */
const manyEvents = 1_000;
const jobKey = `job/${variable.escaped("value")}`;
const dataKey = `data/${variable.escaped("value")}`;
const readData = step("read", dataKey);
/** A job with a parent, children or logs takes more than this to remove. */
const eraseJob = [
  step("stopIfSet", jobKey, { field: "parent" }),
  step("stopIfSet", jobKey, { field: "extra" }),
  step("delete", jobKey),
  step("delete", dataKey),
];
const activeEvent = `[["event","active","jobId",${variable.asJson("value")},"prev","waiting"]]`;

/**
 * Returns the exchange that commits a draft, trims, and claims jobs. Returns `undefined` if the draft
 * depends on more than single keys of this queue.
 */
export function exchangeOf(draft: Draft, queue: QueueKeys, parts: Parts): Exchange | undefined {
  const { root } = queue;
  const keep = maxEventsOf(metaOf(draft, queue));
  if (draft.missing.size + draft.deletedRanges.length + draft.steps.length > 0) return undefined;
  const conditions: ExchangeCondition[] = [];
  for (const { read, modRevision } of draft.used.values()) {
    if (read.kind !== "key" || !read.key.startsWith(root)) return undefined;
    conditions.push(unchanged(read.key.slice(root.length), modRevision));
  }
  for (const hook of draft.beforeCommit) hook();
  const writes: ExchangeWrite<string>[] = [];
  for (const [key, write] of draft.writes) {
    if (!key.startsWith(root)) return undefined;
    if (write !== undefined) write.text ??= JSON.stringify(write.value);
    writes.push({ key: key.slice(root.length), value: write?.text, ttlMs: write?.ttlMs ?? 0 });
  }
  const changes: ExchangeChange<string>[] = [{ conditions: [], writes, hasRevision: false }];
  const trims = [...parts.trims];
  if (parts.drained !== undefined) changes.push(drainedEvent(draft, parts.drained.mindsDelayed));
  // Each key holds at least one event.
  if (Number.isSafeInteger(keep) && keep > 0 && (parts.trimsEvents || keep < manyEvents))
    trims.push({ index: "events/", keep, before: "", steps: [] });
  const take = parts.wanted && takeOf(draft, parts.wanted);
  return { kind: "exchange", waitMs: 0, prefix: root, conditions, changes, trims, take };
}

/** Returns the trim that enforces `keep` after a job has finished, if a trim can. */
export function trimOf(
  state: string,
  { count, age, limit }: Keep,
  now: number,
): ExchangeTrim | undefined {
  const isCounted = count !== undefined && count > 0;
  if (limit !== undefined || (!isCounted && age === undefined)) return undefined;
  if ((isCounted && !Number.isSafeInteger(count)) || !Number.isFinite(age ?? 0)) return undefined;
  const index = `${state}/`;
  const before = age === undefined ? "" : index + sortKey(now - age * 1_000 + 1, "age");
  return { index, keep: isCounted ? count : Number.MAX_SAFE_INTEGER, before, steps: eraseJob };
}

function drainedEvent(draft: Draft, mindsDelayed: boolean): ExchangeChange<string> {
  const conditions = [atMost("ready/", 0), atMost("active/", 0)];
  if (mindsDelayed) conditions.push(atMost("delayed/", 0));
  const key = `events/${draft.newOrder()}.1`;
  return {
    conditions,
    writes: [{ key, value: '[["event","drained"]]', ttlMs: 0 }],
    hasRevision: false,
  };
}

/** Does in the store what `claim` does in a draft, for a queue without limits. */
function takeOf(draft: Draft, { tokens, options, terms, membership }: Wanted): ExchangeTake {
  const now = Date.now();
  const position = draft.newOrder() + variable.asText("position");
  const graceMs = (membership && terms.graceMs) || undefined;
  const until = draft.attempt.clock.wallMs() + terms.lockMs + (graceMs ?? 0);
  const lock: Omit<Lock, "token"> = { until, graceMs, worker: membership?.id };
  const rest = { index: "active", processedOn: now, processedBy: options.name || undefined };
  const patch =
    `{"position":"${position}","lock":{"token":${variable.asJson("argument")},` +
    `${JSON.stringify(lock).slice(1)},${JSON.stringify(rest).slice(1)}`;
  // Delayed jobs that are due must be made ready first.
  const conditions = [
    { key: "delayed/", rangeEnd: `delayed/${sortKey(now + 1, "time")}`, number: 0 },
  ];
  if (membership !== undefined)
    conditions.push(unchanged(WORKERS + membership.id, membership.revision));
  return {
    index: "ready/",
    count: tokens.length,
    conditions,
    limits: [],
    steps: [
      step("merge", jobKey, { value: patch, field: "attemptsStarted" }),
      readData,
      step("put", `active/${position}`, { value: variable.asText("value") }),
      step("put", `events/${position}.1`, { value: activeEvent }),
    ],
    arguments: tokens,
    secondIndex: "",
    scarceField: "",
    scarceMax: 0,
    peek: "delayed/",
    timeMs: 0,
  };
}
