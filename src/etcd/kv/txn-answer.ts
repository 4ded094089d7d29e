import { invariant } from "../../base/invariant.ts";
import type { RevisionEvents } from "../../store/kv/history/revision-events.ts";
import type { InParts } from "../../store/kv/parts.ts";
import { answerRange } from "../../store/kv/query/answer-query.ts";
import { deferredPairOf } from "../../store/kv/query/read-range.ts";
import { readRecords } from "../../store/kv/query/select-range.ts";
import { recordsInParts } from "../../store/kv/query-in-parts.ts";
import type { RecordReader } from "../../store/kv/records/record-reader.ts";
import { RecordsWithin } from "../../store/kv/records/records-within.ts";
import type { ReadSource } from "../../store/kv/store-state.ts";
import type {
  KvPair,
  SelectiveRangeQuery,
  TxnOperationResult,
  TxnResult,
} from "../../wire/codec/kv-command.ts";
import type { RangeRequest, RequestOp, TxnRequest } from "../../wire/proto/etcd.ts";
import type { KvAnswer, Pairs, RangeAnswer, TxnAnswer } from "../wire/kv-answers.ts";
import { measurePairs, PART_PAIRS } from "../wire/streamed-pairs.ts";
import { LISTED_PAIRS_MAX, tooManyListed, WAS_APPLIED } from "./answer-limits.ts";
import { deferringValues, type RangeFound, readingOf } from "./read-range.ts";

/** Building one operation's response costs as much as encoding this many key-value pairs. */
export const OPERATION_PAIRS = 4;

const shortListPairs = 4;
const anySize = Number.POSITIVE_INFINITY;

/** The state after a transaction. */
export interface TxnState extends Omit<ReadSource, "history"> {
  /** The transaction's events; `undefined` if it changed nothing. */
  readonly events: RevisionEvents | undefined;
}

/** How the state is read: synchronously, or incrementally with past ranges fetched in advance. */
export type TxnReading =
  | { readonly kind: "atOnce"; readonly store: ReadSource }
  | { readonly kind: "inParts"; past(request: RangeRequest): RangeFound };

/**
 * Builds a transaction's response. Previous values come from the events of its revision. Each range
 * sees the final state with the events of later operations undone.
 *
 * A small response is built from the live store in the event-loop iteration that applied the
 * transaction. A large one is built later, incrementally, from a frozen state.
 */
export class TxnComposer {
  readonly #state: TxnState;
  readonly #reading: TxnReading;
  /** Number of events produced by the operations so far. */
  #done = 0;
  /** Work done since the last yield, measured in key-value pairs. */
  #work = 0;
  #pairsLeft = LISTED_PAIRS_MAX;
  #within: { readonly done: number; readonly records: RecordsWithin } | undefined;

  constructor(state: TxnState, reading: TxnReading) {
    this.#state = state;
    this.#reading = reading;
  }

  /** @throws StatusError if the response is too large. The transaction stays applied. */
  *compose(request: TxnRequest, { succeeded, results }: TxnResult): InParts<TxnAnswer> {
    const branch = succeeded ? request.success : request.failure;
    const answers: KvAnswer[] = [];
    for (const [at, operation] of branch.entries()) {
      answers.push(yield* this.#answer(operation, results[at]!));
      this.#work += OPERATION_PAIRS;
      if (this.#work < PART_PAIRS) continue;
      this.#work = 0;
      yield;
    }
    return { kind: "txn", revision: this.#revision, succeeded, answers };
  }

  /** The revision that the next operation sees. */
  get #revision(): number {
    const { revision, events } = this.#state;
    return events !== undefined && this.#done === 0 ? revision - 1 : revision;
  }

  *#answer({ request }: RequestOp, result: TxnOperationResult): InParts<KvAnswer> {
    switch (request.case) {
      case "requestRange":
        return yield* this.#range(request.value);
      case "requestPut": {
        const previous = yield* this.#take(1, request.value.prevKv);
        return { kind: "put", revision: this.#revision, previous };
      }
      case "requestDeleteRange": {
        const deleted = result.kind === "deleted" ? result.deleted : 0;
        const previous = yield* this.#take(deleted, request.value.prevKv);
        return { kind: "deleteRange", revision: this.#revision, deleted, previous };
      }
      default: {
        invariant(
          request.case === "requestTxn" && result.kind === "txn",
          "expected a transaction result for a nested transaction",
        );
        // etcd leaves the header of a nested transaction empty.
        return { ...(yield* this.compose(request.value, result)), revision: 0 };
      }
    }
  }

  /** Consumes the next `events` events. Returns their previous values if `isWanted`. */
  *#take(events: number, isWanted: boolean): InParts<Pairs> {
    const from = this.#done;
    this.#done += events;
    if (!isWanted || events === 0) return [];
    this.#work += events;
    const to = this.#done;
    return yield* this.#pairs(() => previousPairs(this.#state.events, from, to), events);
  }

  *#pairs(pairs: () => Iterable<KvPair>, count: number): InParts<Pairs> {
    // Each streamed list takes an event-loop iteration to send, so short ones stay lists.
    if (this.#reading.kind === "atOnce" || count <= shortListPairs) return [...pairs()];
    return yield* measurePairs(pairs, this.#state.leases);
  }

  *#range(request: RangeRequest): InParts<RangeAnswer> {
    const { query, answer } = readingOf(request);
    const revision = this.#revision;
    const found = yield* this.#find(request, limitedTo(query, this.#pairsLeft + 1));
    this.#pairsLeft -= found.entries.length;
    if (this.#pairsLeft < 0) throw tooManyListed(WAS_APPLIED);
    // Counting a range also examines the events of later operations, which the range must not see.
    const unseen =
      query.rangeEnd === undefined ? 0 : (this.#state.events?.length ?? 0) - this.#done;
    this.#work += found.entries.length + unseen;
    const { entries: list, count, more } = answer?.(found) ?? found;
    const entries = yield* this.#pairs(() => list, list.length);
    return { kind: "range", revision, entries, count, more };
  }

  *#find(request: RangeRequest, query: SelectiveRangeQuery): InParts<RangeFound> {
    const reading = this.#reading;
    const now = { records: this.#records, revision: this.#revision, history: undefined };
    const isOfPast = isPast(query, this.#state);
    if (reading.kind === "atOnce") {
      return isOfPast
        ? answerRange(reading.store, query, anySize)
        : readRecords(now, query, anySize);
    }
    return isOfPast ? reading.past(request) : yield* recordsInParts(now, query, anySize);
  }

  /** The records that the next operation sees. Consecutive ranges share the same view. */
  get #records(): RecordReader {
    const { records: present, events } = this.#state;
    if (events === undefined || this.#done === events.length) return present;
    const records =
      this.#within?.records ??
      new RecordsWithin(present, eventsOf(events, this.#done, events.length));
    records.advance(eventsOf(events, this.#within?.done ?? this.#done, this.#done));
    this.#within = { done: this.#done, records };
    return records;
  }
}

/** Lowers a query's limit to at most `pairsMax`, and defers its values. */
export function limitedTo(query: SelectiveRangeQuery, pairsMax: number): SelectiveRangeQuery {
  return { ...deferringValues(query), limit: Math.min(query.limit || pairsMax, pairsMax) };
}

/** Whether a range reads a revision older than the transaction's. */
export function isPast(
  query: Pick<SelectiveRangeQuery, "revision">,
  { revision }: Pick<TxnState, "revision">,
): boolean {
  return query.revision !== 0 && query.revision !== revision;
}

/** Yields the previous key-value pairs of a revision's events in [`from`, `to`). */
export function* previousPairs(
  events: RevisionEvents | undefined,
  from: number,
  to: number,
): Generator<KvPair, void> {
  for (let at = from; at < to; at++) {
    const { key, previous } = events!.event(at);
    if (previous !== undefined) yield deferredPairOf(key, previous);
  }
}

function* eventsOf(events: RevisionEvents, from: number, to: number) {
  for (let at = from; at < to; at++) yield events.event(at);
}
