import type { KvPair, KvQueryResult, SelectiveRangeQuery } from "@d-engine/codec";
import { isEngineError } from "@d-engine/core";
import { decodeRequest, queryAnswerBytes, type ServeUnary, StatusError } from "@d-engine/node";
import { RangeRequestSchema } from "@d-engine/proto/etcd";
import { refusal } from "../errors.js";
import type { EtcdNode } from "../etcd-node.js";
import { encodePairs, PART_PAIRS } from "../wire/encoded-pairs.js";
import { type PlainRange, plainRangeOf } from "./plain-range.js";
import { checkRange } from "./range-query.js";
import { type RangeFound, type RangeReading, readingOf } from "./read-range.js";

/** Serves Range. Large reads use a snapshot view and yield to the event loop. */
export function serveRange(etcd: EtcdNode): ServeUnary {
  const { node, answerBytesMax } = etcd;
  return async (bytes, call) => {
    const { caller, headers, timeoutMs } = call;
    const { query, serializable, answer }: AskedRange = plainRangeOf(bytes) ?? decoded(bytes);
    const begun = etcd.begun({ caller, headers });
    if (begun !== undefined) await begun;
    const consistency = serializable ? "eventual" : "linearizable";
    let result: KvQueryResult;
    try {
      result = await node.query(query, {
        caller,
        timeoutMs,
        consistency,
        bytesMax: answerBytesMax,
      });
    } catch (error) {
      const isToCome =
        isEngineError(error, "INVALID_REQUEST") && query.revision > node.store.revision;
      throw isToCome ? refusal("futureRevision") : error;
    }
    if (result.kind !== "range")
      throw new TypeError(`a range query returned a result of kind ${result.kind}`);
    if (isCut(result, query) || exceeds(result.entries[0], answerBytesMax)) {
      throw tooLarge(answerBytesMax);
    }
    call.reserve?.(queryAnswerBytes(result));
    // The header carries the current revision, even for a read of a past one.
    const revision = query.revision === 0 ? result.revision : node.store.revision;
    const { entries: found, count, more } = answer?.(result) ?? result;
    const entries =
      found.length <= PART_PAIRS
        ? found
        : await etcd.inTurns(encodePairs(0x12, found, node.store.leaseNames));
    return { body: etcd.answer({ kind: "range", revision, entries, count, more }) };
  };
}

/** If `answer` is absent, the query's result is the response. */
type AskedRange = PlainRange & Partial<Pick<RangeReading, "answer">>;

function decoded(bytes: Uint8Array): AskedRange {
  const request = decodeRequest(RangeRequestSchema, bytes);
  checkRange(request);
  const { query, answer } = readingOf(request);
  return { query, answer, serializable: request.serializable };
}

/** Whether a result was truncated by its size rather than by the query's limit. */
export function isCut({ more, entries }: RangeFound, { limit }: SelectiveRangeQuery): boolean {
  return more && (limit === 0 || entries.length < limit);
}

/** Whether the first pair alone is too large. Queries return it regardless of size. */
function exceeds(first: KvPair | undefined, bytesMax: number): boolean {
  return first !== undefined && first.key.length + first.value.length > bytesMax;
}

/**
 * Builds the error for an oversized response. Truncating it would go unnoticed, because etcd never
 * truncates and clients do not check.
 */
export function tooLarge(
  answerBytesMax: number,
  hint = "ask for it in pages, with a limit",
): StatusError {
  const text = `etcdserver: the response has more than ${answerBytesMax} bytes; ${hint}`;
  return new StatusError("RESOURCE_EXHAUSTED", text);
}
