import type { Exchange } from "../../client/api/kv/exchange.ts";
import type {
  ExchangeChange,
  ExchangeCondition,
  ExchangeStep,
  ExchangeTake,
  ExchangeTrim,
  ExchangeWrite,
} from "../../wire/codec/exchange.ts";
import { atMost, step, unchanged, variable } from "../core/exchanges.ts";
import { type Membership, WORKERS } from "../core/presence.ts";
import type { Basis } from "../store/draft.ts";
import { EXTENDED } from "../store/job-record.ts";
import { QueueChange } from "../store/queue-change.ts";
import { RELATIVE_KEYS as keys, twinOf } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { Demand } from "./claim-by-txn.ts";
import { type EndedAttempt, resultSizeOf } from "./claims.ts";
import type { Permits } from "./start-window.ts";

const id = variable.asText(".id");
const eraseJob = [step("delete", keys.job(id)), step("delete", keys.data(id))];
const markStarting = step("put", keys.starting(variable.asText(".group")), {
  value: variable.asJson(".id"),
  isOptional: true,
});
const readyTwin = twinOf(keys.ready);
/** An exchange keeps at least this many finished jobs, so that `result` has a moment to read them. */
const keptMin = 200;

type FinishedState = "completed" | "failed";

/** Decides which exchanges trim. A trim counts and searches its index, which several jobs can share. */
export class TrimPace {
  readonly #untrimmed = { completed: 0, failed: 0 };

  /** Counts the attempts of an exchange, and returns the states that it must trim. */
  due(ended: readonly EndedAttempt[]): FinishedState[] {
    const untrimmed = this.#untrimmed;
    for (const one of ended) {
      const state = one.outcome?.kind === "completed" ? "completed" : "failed";
      const bytes = one.claim.job.claim.entry.bytes + resultSizeOf(one);
      untrimmed[state] += 1 + Math.floor(bytes / bytesPerJob);
    }
    const states: FinishedState[] = [];
    for (const state of finishedStates) {
      if (untrimmed[state] < jobsPerTrim) continue;
      untrimmed[state] = 0;
      states.push(state);
    }
    return states;
  }
}

const finishedStates = ["completed", "failed"] as const;
const jobsPerTrim = 16;
/** A larger job counts as several, because one trim removes at most 512 KiB. */
const bytesPerJob = 4_096;

/** Builds the exchange that ends attempts and then claims jobs. `wakes` wakes the other workers. */
export function exchangeOf(
  store: QueueStore,
  basis: Basis,
  membership: Membership,
  parts: {
    ended: readonly EndedAttempt[];
    take: ExchangeTake | undefined;
    wakes: boolean;
    trimmed: readonly FinishedState[];
    waitMs: number;
  },
): Exchange {
  const { ended, take, waitMs } = parts;
  const changes: ExchangeChange<string>[] = [];
  // Several jobs may write these, and an exchange writes a key only once.
  const signals = new Set(parts.wakes ? [keys.wake] : []);
  for (const { claim, outcome } of ended) {
    const change = new QueueChange(store, basis);
    change.end(claim.job, outcome!);
    const writes: ExchangeWrite<string>[] = [];
    for (const [whole, write] of change.draft.writes) {
      const key = store.keys.relative(whole);
      if (key === keys.wake || key === keys.delay) signals.add(key);
      else if (write.kind === "put")
        writes.push({ key, value: write.value, ttlMs: write.ttlMs ?? 0 });
      else writes.push({ key, value: undefined, ttlMs: 0 });
    }
    const conditions = [unchanged(keys.active(claim.job.id), claim.job.claim.token)];
    changes.push({ conditions, writes, hasRevision: false });
  }
  for (const key of signals)
    changes.push({ conditions: [], writes: [{ key, value: "", ttlMs: 0 }], hasRevision: false });
  const trims: ExchangeTrim[] = [];
  for (const state of parts.trimmed) {
    const keep = Math.max(keptMin, basis.config.keep[state].count);
    trims.push({ index: keys.finished(state), keep, before: "", steps: eraseJob });
  }
  const conditions = [unchanged(WORKERS + membership.id, membership.revision)];
  return { kind: "exchange", waitMs, prefix: store.keys.prefix, conditions, changes, trims, take };
}

/** With `isAlone`, the take fails once the queue has a second worker. */
export function takeOf(
  demand: Demand,
  timeMs: number,
  permits: Permits | undefined,
  isAlone: boolean,
): ExchangeTake {
  const conditions = [unchanged(keys.config, demand.configRevision)];
  if (isAlone) conditions.push(atMost(WORKERS, 1));
  const { concurrency, rate } = demand.config;
  const limits: ExchangeCondition[] = [];
  if (concurrency !== null) limits.push(atMost(keys.actives, concurrency));
  if (rate !== null) limits.push(atMost(keys.permits, rate.max));
  let steps = claimSteps.get(demand.membership) ?? newClaimSteps(demand);
  if (demand.config.groupConcurrency > 1) steps = [...steps, markStarting];
  if (permits !== undefined) {
    const key = keys.permits + permits.order + variable.asText("position");
    steps = [...steps, step("put", key, { value: variable.asJson("time"), ttlMs: permits.ttlMs })];
  }
  return {
    index: keys.ready,
    secondIndex: readyTwin,
    count: demand.count,
    conditions,
    limits,
    steps,
    arguments: [],
    scarceField: "isSuspect",
    scarceMax: demand.suspectsMax,
    peek: "",
    timeMs,
  };
}

const claimSteps = new WeakMap<Membership, readonly ExchangeStep[]>();

/** The steps write an `ActiveEntry`, and return the job's record and data. */
function newClaimSteps({ membership }: Demand): readonly ExchangeStep[] {
  const { asJson, asText } = variable;
  const value =
    `{"id":${asJson(".id")},"bytes":${asJson(".bytes")},` +
    `"worker":${JSON.stringify(membership.id)},"knows":${EXTENDED},` +
    `"from":${asJson("key")},"startedAt":${asJson("time")}}`;
  const steps = [
    step("put", keys.active(id), { value }),
    step("delete", keys.next(asText(".group")), { isOptional: true }),
    step("read", keys.job(id)),
    step("read", keys.data(id)),
  ];
  claimSteps.set(membership, steps);
  return steps;
}
