import { queryAnswerBytes } from "../../member/node/kv-node/answer-bytes.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import {
  type Answer,
  type ServeUnary,
  STREAMED_ANSWER_BYTES,
  type UnaryRequest,
} from "../../member/node/streams/served-call.ts";
import type { SelectiveRangeQuery } from "../../wire/codec/kv-command.ts";
import { RangeRequestSchema } from "../../wire/proto/etcd.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { measurePairs, PART_PAIRS, PairEncoder } from "../wire/streamed-pairs.ts";
import { LISTED_PAIRS_MAX, tooManyListed } from "./answer-limits.ts";
import { type PlainRange, plainRangeOf } from "./plain-range.ts";
import { queryRange, RangePages } from "./range-pages.ts";
import { checkRange } from "./range-query.ts";
import { deferringValues, type RangeFound, type RangeReading, readingOf } from "./read-range.ts";

/** A range up to this size is read once, into a list. A larger one is read in pages, twice. */
const listedBytesMax = 4 * 1024 * 1024;

/** Serves Range. Large reads yield to the event loop, and are encoded as the client reads them. */
export function serveRange(etcd: EtcdNode): ServeUnary {
  const { node } = etcd;
  return async (bytes, call) => {
    const { caller, headers, timeoutMs } = call;
    const { query, serializable, answer }: AskedRange = plainRangeOf(bytes) ?? decoded(bytes);
    const begun = etcd.begun({ caller, headers });
    if (begun !== undefined) await begun;
    const consistency = serializable ? "eventual" : "linearizable";
    const options = { caller, timeoutMs, consistency, bytesMax: listedBytesMax } as const;
    let result = await queryRange(etcd, query, options);
    if (isCut(result, query)) {
      call.reserve?.(STREAMED_ANSWER_BYTES);
      const isInKeyOrder = answer === undefined && (query.selection?.sortTarget ?? "key") === "key";
      if (isInKeyOrder) return await answerInPages(etcd, query, serializable, call);
      if (Math.min(query.limit || result.count, result.count) > LISTED_PAIRS_MAX) {
        throw tooManyListed("sort it by key, or ask for fewer with a limit");
      }
      result = await queryRange(etcd, deferringValues(query), {
        ...options,
        bytesMax: Number.POSITIVE_INFINITY,
      });
    } else {
      call.reserve?.(Math.min(queryAnswerBytes(result), STREAMED_ANSWER_BYTES));
    }
    // The header carries the current revision, even for a read of a past one.
    const revision = query.revision === 0 ? result.revision : node.store.revision;
    const { entries: found, count, more } = answer?.(result) ?? result;
    const entries =
      found.length <= PART_PAIRS
        ? found
        : await etcd.inTurns(measurePairs(() => found, node.store.leaseNames));
    return etcd.answer({ kind: "range", revision, entries, count, more });
  };
}

/** A message starts with its size, so the pages are read once to measure them, and again to send. */
async function answerInPages(
  etcd: EtcdNode,
  query: SelectiveRangeQuery,
  isSerializable: boolean,
  call: UnaryRequest,
): Promise<Answer> {
  const pages = await RangePages.open(etcd, query, isSerializable, call);
  const encoder = new PairEncoder(etcd.node.store.leaseNames);
  let bytes = 0;
  for await (const page of pages.read()) {
    bytes += encoder.sizeOf(page);
    etcd.checkAnswerSize(bytes);
    await etcd.nextTurn();
    call.signal.throwIfAborted();
  }
  const { revision, count, more } = pages;
  const entries = { bytes, pieces: (tag: number) => encoder.encodeAll(tag, pages.read()) };
  return etcd.answer({ kind: "range", revision, entries, count, more });
}

type AskedRange = PlainRange & Pick<RangeReading, "answer">;

function decoded(bytes: Uint8Array): AskedRange {
  const request = decodeRequest(RangeRequestSchema, bytes);
  checkRange(request);
  return { ...readingOf(request), serializable: request.serializable };
}

/** Whether a result was truncated by its size rather than by the query's limit. */
function isCut({ more, entries }: RangeFound, { limit }: SelectiveRangeQuery): boolean {
  return more && (limit === 0 || entries.length < limit);
}
