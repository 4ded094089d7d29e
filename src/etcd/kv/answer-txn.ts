import { invariant } from "../../base/invariant.ts";
import { PROGRAM } from "../../member/node/kv-node/caller.ts";
import type { Answer } from "../../member/node/streams/served-call.ts";
import { runToCompletion } from "../../store/kv/parts.ts";
import { spanRange } from "../../store/kv/prefix-range.ts";
import type { ReadSource } from "../../store/kv/store-state.ts";
import type { TxnResult } from "../../wire/codec/kv-command.ts";
import type { RangeRequest, TxnRequest } from "../../wire/proto/etcd.ts";
import type { EtcdNode, PendingResponse } from "../etcd-node.ts";
import { PART_PAIRS } from "../wire/streamed-pairs.ts";
import { LISTED_PAIRS_MAX, tooManyListed, WAS_APPLIED } from "./answer-limits.ts";
import { queryRange } from "./range-pages.ts";
import { type RangeFound, readingOf } from "./read-range.ts";
import { isPast, limitedTo, OPERATION_PAIRS, TxnComposer, type TxnState } from "./txn-answer.ts";

/**
 * Builds the response to a transaction that `store` has just applied. For a large response,
 * captures the state and returns a function that builds it later.
 */
export function answerTxn(
  etcd: EtcdNode,
  store: ReadSource,
  request: TxnRequest,
  result: TxnResult,
): PendingResponse {
  const { revision, records, leases } = store;
  const changes = changesIn(result);
  const events = changes === 0 ? undefined : store.history.latest();
  invariant(
    (events?.length ?? 0) === changes,
    "a transaction's event count differs from its change count",
  );
  const state = { revision, leases, events };
  if (workOf(store, request, result, changes) <= PART_PAIRS) {
    const composer = new TxnComposer({ ...state, records }, { kind: "atOnce", store });
    return etcd.answer(runToCompletion(composer.compose(request, result)));
  }
  events?.keep?.();
  const held = { ...state, records: etcd.node.store.view().state.records };
  return () => answerInParts(etcd, held, request, result);
}

/** Builds the response from a frozen state, yielding to the event loop. */
export async function answerInParts(
  etcd: EtcdNode,
  state: TxnState,
  request: TxnRequest,
  result: TxnResult,
): Promise<Answer> {
  const past = await readPast(etcd, rangesIn(request, result), state.revision);
  const composer = new TxnComposer(state, { kind: "inParts", past });
  return etcd.answer(await etcd.inTurns(composer.compose(request, result)));
}

/** Reads the ranges that ask for past revisions, whose contents cannot change. */
async function readPast(
  etcd: EtcdNode,
  ranges: readonly RangeRequest[],
  revision: number,
): Promise<(request: RangeRequest) => RangeFound> {
  const found = new Map<RangeRequest, RangeFound>();
  let pairsLeft = LISTED_PAIRS_MAX;
  const options = { caller: PROGRAM, consistency: "eventual", bytesMax: Infinity } as const;
  for (const request of ranges) {
    if (request.revision <= 0n) continue;
    const { query } = readingOf(request);
    if (!isPast(query, { revision })) continue;
    const result = await queryRange(etcd, limitedTo(query, pairsLeft + 1), options);
    pairsLeft -= result.entries.length;
    if (pairsLeft < 0) throw tooManyListed(WAS_APPLIED);
    found.set(request, result);
  }
  return (request) => found.get(request)!;
}

function rangesIn(request: TxnRequest, { succeeded, results }: TxnResult): RangeRequest[] {
  return (succeeded ? request.success : request.failure).flatMap(({ request: operation }, at) => {
    if (operation.case === "requestRange") return [operation.value];
    const result = results[at];
    if (operation.case !== "requestTxn" || result?.kind !== "txn") return [];
    return rangesIn(operation.value, result);
  });
}

/** Estimates a response's cost in key-value pairs, up to the size of one time slice. */
function workOf(
  store: ReadSource,
  request: TxnRequest,
  { succeeded, results }: TxnResult,
  changes: number,
): number {
  let work = 0;
  for (const [at, { request: operation }] of (succeeded
    ? request.success
    : request.failure
  ).entries()) {
    if (work > PART_PAIRS) break;
    const result = results[at];
    work += OPERATION_PAIRS;
    if (operation.case === "requestRange") {
      work += pairsOf(store, operation.value) + changes;
    } else if (operation.case === "requestTxn" && result?.kind === "txn") {
      work += workOf(store, operation.value, result, changes);
    } else if (operation.case === "requestDeleteRange" && result?.kind === "deleted") {
      work += operation.value.prevKv ? result.deleted : 0;
    }
  }
  return work;
}

/** Estimates how many pairs a request examines. Sorting or filtering scans the whole range. */
function pairsOf(store: ReadSource, request: RangeRequest): number {
  const { query } = readingOf(request);
  if (query.rangeEnd === undefined) return 1;
  if (query.selection?.sortTarget === "value") return Number.POSITIVE_INFINITY;
  const limit = query.limit === 0 || query.selection ? Number.POSITIVE_INFINITY : query.limit;
  // Counting the keys at a past revision examines every event since then.
  if (isPast(query, store)) return Math.max(limit, PART_PAIRS / 2);
  return query.countOnly ? 1 : Math.min(limit, store.records.count(spanRange(query)));
}

/** Counts the keys that the operations changed. */
function changesIn({ results }: TxnResult): number {
  return results.reduce((sum, result) => {
    if (result.kind === "put") return sum + 1;
    if (result.kind === "deleted") return sum + result.deleted;
    return result.kind === "txn" ? sum + changesIn(result) : sum;
  }, 0);
}
