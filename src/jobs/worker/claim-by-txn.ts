import type { KeyRange } from "../../client/api/kv/range.ts";
import {
  type TxnBranch,
  type TxnCondition,
  type TxnStep,
  txnParts,
} from "../../client/api/kv/txn-steps.ts";
import { isFull } from "../../client/api/retry.ts";
import type { Membership } from "../core/presence.ts";
import { usingReserve } from "../core/reserve.ts";
import { type ActiveEntry, EXTENDED, parse, type WaitingEntry } from "../store/job-record.ts";
import type { QueueConfig } from "../store/queue-config.ts";
import { spanOf, twinOf } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { readIndex } from "../store/read-index.ts";
import { type Claim, claimOf } from "./claims.ts";
import type { Permits } from "./start-window.ts";

/** Narrows a claim in a full store. */
export interface Restriction {
  /** The part of the job reserve that the claim may use, instead of all of it. */
  readonly reserve?: TxnCondition;
  readonly isBegunOnly?: boolean;
  readonly countMax?: number;
  /** Has the last word on each job that would be claimed. */
  readonly admits?: (entry: WaitingEntry) => boolean;
}

export interface Claimed {
  readonly claims: Claim[];
  /** The number of jobs that other workers got first. */
  readonly lost: number;
  /** The store's refusal, if jobs are ready but must wait for free space. */
  readonly refusal?: unknown;
}

/** A worker's request for jobs. */
export interface Demand extends Restriction {
  readonly membership: Membership;
  readonly count: number;
  readonly config: QueueConfig;
  readonly configRevision: number;
  readonly suspectsMax: number;
  readonly avoidsPrime: boolean;
}

/** The jobs that a worker will try to claim, as they were at `revision`. */
export interface Candidates {
  readonly jobs: readonly {
    key: string;
    position: string;
    modRevision: number;
    entry: WaitingEntry;
  }[];
  readonly revision: number;
}

/** A transaction claims no more jobs once their data has this size. */
const claimBytesMax = 512 * 1024;
/** How many jobs a worker looks past with its first read, with each further read, and in all. */
const passedMax = { first: 16, next: 1_000, all: 20_000 };

/** Reads the first jobs that the limits allow. With `claimByTxn`, it stands in for an exchange. */
export async function readCandidates(store: QueueStore, demand: Demand): Promise<Candidates> {
  const { count, countMax = count, membership, isBegunOnly = false } = demand;
  const { keys } = store;
  const signal = membership.lease.lost;
  const limits = limitsOf(store, demand);
  const span = { ...spanOf(keys.ready), isTwinOnly: isBegunOnly, signal };
  const [ready, ...counts] = await Promise.all([
    readIndex(store, keys, "waiting", { ...span, limit: count + passedMax.first }),
    ...limits.map(({ prefix }) => store.read({ prefix }, { countOnly: true, signal })),
  ]);
  const room = Math.min(countMax, ...limits.map(({ max }, at) => max - counts[at]!.count));
  const jobs: Candidates["jobs"][number][] = [];
  let [bytes, suspects] = [0, 0];
  const hasEnough = () => jobs.length >= room || bytes >= claimBytesMax;
  for (let page = ready, passed = 0; ; passed += passedMax.next) {
    for (const { key, position, value, modRevision } of page.entries) {
      if (hasEnough()) break;
      const entry = parse<WaitingEntry>(value);
      if (entry.isSuspect && suspects >= demand.suspectsMax) continue;
      if (entry.isPrimeSuspect && demand.avoidsPrime) continue;
      if ((isBegunOnly && !entry.hasBegun) || demand.admits?.(entry) === false) continue;
      if (entry.isSuspect) suspects += 1;
      bytes += entry.bytes;
      jobs.push({ key, position, modRevision, entry });
    }
    if (hasEnough() || page.entries.length === page.count || passed >= passedMax.all) break;
    const start = `${page.entries.at(-1)!.position}\u0000`;
    page = await readIndex(store, keys, "waiting", { ...span, start, limit: passedMax.next });
  }
  return { jobs, revision: Math.min(ready.revision, ...counts.map(({ revision }) => revision)) };
}

/** Claims the candidates that are still ready, unless a job has been put ahead of them. */
export async function claimByTxn(
  store: QueueStore,
  demand: Demand,
  { jobs, revision }: Candidates,
  permits: Permits | undefined,
): Promise<Claim[]> {
  const { keys, session } = store;
  const { membership } = demand;
  const startedAt = store.now();
  const conditions: TxnCondition[] = [
    { key: membership.key, exists: true },
    { key: keys.config, modRevision: demand.configRevision },
  ];
  if (demand.reserve !== undefined) conditions.push(demand.reserve);
  const last = jobs.at(-1)!.position;
  for (const [start, end] of [
    [keys.ready, last],
    [twinOf(keys.ready), keys.placeFor(last, EXTENDED)],
  ] as const)
    conditions.push({ key: { start, end }, modRevision: { less: revision + 1 } });
  for (const { prefix, max } of limitsOf(store, demand))
    conditions.push({ key: { prefix }, count: { less: max - jobs.length + 1 } });
  const entries = jobs.map(({ key, entry: { id, bytes } }): ActiveEntry => {
    const from = keys.relative(key);
    return { id, bytes, worker: membership.id, knows: EXTENDED, from, startedAt };
  });
  const bids = jobs.map(({ key, modRevision, entry: { id, group } }, at): TxnStep => {
    const steps: TxnStep[] = [
      { kind: "range", keys: keys.job(id) },
      { kind: "range", keys: keys.data(id) },
      { kind: "delete", keys: key },
      { kind: "put", key: keys.active(id), value: JSON.stringify(entries[at]) },
    ];
    if (group !== undefined) steps.push({ kind: "delete", keys: keys.next(group) });
    if (group !== undefined && demand.config.groupConcurrency > 1)
      steps.push({ kind: "put", key: keys.starting(group), value: JSON.stringify(id) });
    if (permits !== undefined)
      steps.push({
        kind: "put",
        key: permits.at(at, 0).key,
        value: String(store.now()),
        ttlMs: permits.ttlMs,
      });
    return { kind: "txn", ...txnParts([{ key, modRevision }], steps) };
  });
  const commit = (all: TxnCondition[]) =>
    session.use((one) =>
      one.txn().of(txnParts(all, bids)).commit({ signal: membership.lease.lost }),
    );
  const { results, revision: token } = await commit(conditions).catch((error: unknown) => {
    if (!isFull(error) || demand.reserve !== undefined) throw error;
    return commit([...conditions, usingReserve(keys.prefix)]);
  });
  return (results as readonly TxnBranch[]).flatMap((bid, at) => {
    if (!bid.succeeded) return [];
    const values = (bid.results.slice(0, 2) as KeyRange[]).map(({ entries }) => entries[0]?.value);
    const claim = { entry: entries[at]!, token };
    const { id, since } = jobs[at]!.entry;
    return [claimOf(id, claim, values, membership, { permit: permits?.at(at, 0), since })];
  });
}

function limitsOf({ keys }: QueueStore, { config: { concurrency, rate } }: Demand) {
  const limits: { prefix: string; max: number }[] = [];
  if (concurrency !== null) limits.push({ prefix: keys.actives, max: concurrency });
  if (rate !== null) limits.push({ prefix: keys.permits, max: rate.max });
  return limits;
}
