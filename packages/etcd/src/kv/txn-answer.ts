import type { KvPair, SelectiveRangeQuery, TxnOperationResult, TxnResult } from "@d-engine/codec";
import { invariant } from "@d-engine/core";
import {
  answerRange,
  type InParts,
  pairOf,
  type ReadSource,
  type RecordReader,
  RecordsWithin,
  type RevisionEvents,
  readRecords,
  recordsInParts,
} from "@d-engine/kv";
import type { RangeRequest, RequestOp, TxnRequest } from "@d-engine/proto/etcd";
import { encodePairs, PART_PAIRS } from "../wire/encoded-pairs.js";
import type { KvAnswer, Pairs, RangeAnswer, TxnAnswer } from "../wire/kv-answers.js";
import { isCut, tooLarge } from "./range.js";
import { type RangeFound, readingOf } from "./read-range.js";

/** Composing the response to one operation takes about as long as encoding this many pairs. */
export const OPERATION_PAIRS = 4;

/** The state that a transaction has left. */
export interface TxnState extends Omit<ReadSource, "history"> {
  /** Of the transaction; none if it has changed nothing. */
  readonly events: RevisionEvents | undefined;
}

/** How that is read: at once, or in parts, for which ranges of the past were read before. */
export type TxnReading =
  | { readonly kind: "atOnce"; readonly store: ReadSource }
  | { readonly kind: "inParts"; past(request: RangeRequest): RangeFound };

/**
 * Composes what a transaction answers: what each operation has found is told by the events of its revision,
 * and what a range has seen is the state that it has left without the events behind the range.
 *
 * A short answer is composed in the turn in which the transaction was applied, over the store itself; a
 * long one later, in parts, over a state that stays as it is.
 */
export class TxnComposer {
  readonly #state: TxnState;
  readonly #reading: TxnReading;
  /** How many events the operations so far have made. */
  #done = 0;
  /** Since the last yield, in pairs. */
  #work = 0;
  readonly #bytesMax: number;
  #bytesLeft: number;
  #within: { readonly done: number; readonly records: RecordsWithin } | undefined;

  constructor(state: TxnState, reading: TxnReading, bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#bytesLeft = bytesMax;
    this.#state = state;
    this.#reading = reading;
  }

  /** @throws StatusError if the answer would be too large: the transaction was applied nevertheless */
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

  /** As the next operation would see it. */
  get #revision(): number {
    const { revision, events } = this.#state;
    return events !== undefined && this.#done === 0 ? revision - 1 : revision;
  }

  *#answer({ request }: RequestOp, result: TxnOperationResult): InParts<KvAnswer> {
    switch (request.case) {
      case "requestRange":
        return yield* this.#range(request.value);
      case "requestPut": {
        const previous = yield* this.#take(1, request.value.prevKv, 0x12);
        return { kind: "put", revision: this.#revision, previous };
      }
      case "requestDeleteRange": {
        const deleted = result.kind === "deleted" ? result.deleted : 0;
        const previous = yield* this.#take(deleted, request.value.prevKv, 0x1a);
        return { kind: "deleteRange", revision: this.#revision, deleted, previous };
      }
      default: {
        invariant(request.case === "requestTxn" && result.kind === "txn", "an answer of its kind");
        // etcd leaves the header of an inner transaction empty.
        return { ...(yield* this.compose(request.value, result)), revision: 0 };
      }
    }
  }

  /** Moves on behind so many events; what they have found, if it is wanted. */
  *#take(events: number, isWanted: boolean, tag: number): InParts<Pairs> {
    const from = this.#done;
    this.#done += events;
    if (!isWanted || events === 0) return [];
    this.#work += events;
    return yield* this.#pairs(tag, previousPairs(this.#state.events, from, this.#done));
  }

  *#pairs(tag: number, pairs: Iterable<KvPair>): InParts<Pairs> {
    if (this.#reading.kind === "atOnce") return [...pairs];
    return yield* encodePairs(tag, pairs, this.#state.leases);
  }

  *#range(request: RangeRequest): InParts<RangeAnswer> {
    const { query, answer } = readingOf(request);
    const revision = this.#revision;
    const found = yield* this.#find(request, query);
    for (const { key, value } of found.entries) this.#bytesLeft -= key.length + value.length;
    // Counting a range examines the events that it must not see.
    const unseen =
      query.rangeEnd === undefined ? 0 : (this.#state.events?.length ?? 0) - this.#done;
    this.#work += found.entries.length + unseen;
    if (isCut(found, query)) throw tooLarge(this.#bytesMax, "the transaction was applied");
    const { entries, ...others } = answer(found);
    return { kind: "range", revision, ...others, entries: yield* this.#pairs(0x12, entries) };
  }

  *#find(request: RangeRequest, query: SelectiveRangeQuery): InParts<RangeFound> {
    const reading = this.#reading;
    const now = { records: this.#records, revision: this.#revision, history: undefined };
    const isOfPast = isPast(query, this.#state);
    if (reading.kind === "atOnce") {
      return isOfPast
        ? answerRange(reading.store, query, this.#bytesLeft)
        : readRecords(now, query, this.#bytesLeft);
    }
    return isOfPast ? reading.past(request) : yield* recordsInParts(now, query, this.#bytesLeft);
  }

  /** What the next operation sees. Ranges that follow each other see the same. */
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

/** Whether a range is of a revision before that which the transaction has left. */
export function isPast(
  query: Pick<SelectiveRangeQuery, "revision">,
  { revision }: Pick<TxnState, "revision">,
): boolean {
  return query.revision !== 0 && query.revision !== revision;
}

/** What the events [`from`, `to`) of a revision have found. */
export function* previousPairs(
  events: RevisionEvents | undefined,
  from: number,
  to: number,
): Generator<KvPair, void> {
  for (let at = from; at < to; at++) {
    const { key, previous } = events!.event(at);
    if (previous !== undefined) yield pairOf(key, previous, false);
  }
}

function* eventsOf(events: RevisionEvents, from: number, to: number) {
  for (let at = from; at < to; at++) yield events.event(at);
}
