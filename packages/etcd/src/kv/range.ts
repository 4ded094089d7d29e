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

/** Reads keys. What takes long goes on in later turns, over the state as it was. */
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
    if (result.kind !== "range") throw new TypeError(`a range was answered by ${result.kind}`);
    if (isCut(result, query) || exceeds(result.entries[0], answerBytesMax)) {
      throw tooLarge(answerBytesMax);
    }
    call.reserve?.(queryAnswerBytes(result));
    // Of a past revision the header tells the present one.
    const revision = query.revision === 0 ? result.revision : node.store.revision;
    const { entries: found, count, more } = answer?.(result) ?? result;
    const entries =
      found.length <= PART_PAIRS
        ? found
        : await etcd.inTurns(encodePairs(0x12, found, node.store.leaseNames));
    return { body: etcd.answer({ kind: "range", revision, entries, count, more }) };
  };
}

/** Without `answer`, what the query finds is the answer. */
type AskedRange = PlainRange & Partial<Pick<RangeReading, "answer">>;

function decoded(bytes: Uint8Array): AskedRange {
  const request = decodeRequest(RangeRequestSchema, bytes);
  checkRange(request);
  const { query, answer } = readingOf(request);
  return { query, answer, serializable: request.serializable };
}

/** Whether an answer lacks keys for its size, and not for the limit of the query. */
export function isCut({ more, entries }: RangeFound, { limit }: SelectiveRangeQuery): boolean {
  return more && (limit === 0 || entries.length < limit);
}

/** A query returns its first pair whatever its size. */
function exceeds(first: KvPair | undefined, bytesMax: number): boolean {
  return first !== undefined && first.key.length + first.value.length > bytesMax;
}

/** etcd never truncates a response, and its clients would not notice it. */
export function tooLarge(
  answerBytesMax: number,
  hint = "ask for it in pages, with a limit",
): StatusError {
  const text = `etcdserver: the answer has more than ${answerBytesMax} bytes; ${hint}`;
  return new StatusError("RESOURCE_EXHAUSTED", text);
}
