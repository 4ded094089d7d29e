import { assertNever } from "../../base/invariant.ts";
import {
  type Answer as Response,
  STREAMED_ANSWER_BYTES,
} from "../../member/node/streams/served-call.ts";
import type { Slab } from "../../wire/codec/slab.ts";
import { Writer } from "../../wire/codec/writer.ts";
import type { EtcdPair } from "./etcd-pair.ts";
import {
  beginNested,
  flagSize,
  nestedSize,
  numberSize,
  pairsSize,
  writeFlag,
  writeNumber,
  writePairs,
} from "./key-values.ts";
import { batchesOf, encodePairs, type StreamedPairs } from "./streamed-pairs.ts";

/**
 * A KV service response. It is encoded without the generated code, which would allocate an object
 * for each of possibly tens of thousands of keys.
 */
export type KvAnswer = RangeAnswer | PutAnswer | DeleteAnswer | TxnAnswer;

/** A list of key-value pairs. Long lists are measured in advance. */
export type Pairs = readonly EtcdPair[] | StreamedPairs;

/** The header of a response nested in a transaction. The outermost response has a full header. */
interface Answer {
  /** The store's revision after the operation; 0 for an empty header. */
  readonly revision: number;
}

export interface RangeAnswer extends Answer {
  readonly kind: "range";
  readonly entries: Pairs;
  readonly more: boolean;
  readonly count: number;
}

export interface PutAnswer extends Answer {
  readonly kind: "put";
  /** The key's previous value, if it was requested and the key existed. */
  readonly previous: Pairs;
}

export interface DeleteAnswer extends Answer {
  readonly kind: "deleteRange";
  readonly deleted: number;
  readonly previous: Pairs;
}

export interface TxnAnswer extends Answer {
  readonly kind: "txn";
  readonly succeeded: boolean;
  readonly answers: readonly KvAnswer[];
}

/** Where a list of pairs belongs in the encoding of the rest of a response. */
interface Gap {
  readonly at: number;
  readonly tag: number;
  readonly pairs: Pairs;
}

/**
 * Encodes a response with the given encoded `ResponseHeader`. The pairs of a large one are encoded
 * later, as the client reads them.
 */
export function encodeKvAnswer(answer: KvAnswer, header: Uint8Array, slab: Slab): Response {
  const size = nestedSize(header.length) + bodySize(answer);
  const gaps: Gap[] | undefined =
    size > STREAMED_ANSWER_BYTES || isStreamed(answer) ? [] : undefined;
  const writer = new Writer(slab.take(gaps === undefined ? size : size - pairsBytes(answer)));
  beginNested(writer, headerTag, header.length);
  writer.raw(header);
  writeBody(writer, answer, gaps);
  const frame = writer.finish();
  if (gaps === undefined || gaps.length === 0) return { body: frame };
  const body = frame.subarray(0, gaps[0]!.at);
  return { body, rest: { bytes: size - body.length, pieces: fillGaps(frame, gaps) } };
}

async function* fillGaps(frame: Uint8Array, gaps: readonly Gap[]): AsyncGenerator<Uint8Array> {
  for (const [index, { at, tag, pairs }] of gaps.entries()) {
    if ("pieces" in pairs) yield* pairs.pieces(tag);
    else for (const batch of batchesOf(pairs)) yield encodePairs(tag, batch);
    yield frame.subarray(at, gaps[index + 1]?.at);
  }
}

function isStreamed(answer: KvAnswer): boolean {
  return answer.kind === "txn" ? answer.answers.some(isStreamed) : "pieces" in pairsOf(answer);
}

function pairsBytes(answer: KvAnswer): number {
  if (answer.kind !== "txn") return sizeOf(pairsOf(answer));
  return answer.answers.reduce((sum, inner) => sum + pairsBytes(inner), 0);
}

function pairsOf(answer: Exclude<KvAnswer, TxnAnswer>): Pairs {
  return answer.kind === "range" ? answer.entries : answer.previous;
}

const headerTag = 0x0a;
const revisionTag = 0x18;

/** The tag of each `ResponseOp` variant. */
const memberTags: Readonly<Record<KvAnswer["kind"], number>> = {
  range: 0x0a,
  put: 0x12,
  deleteRange: 0x1a,
  txn: 0x22,
};

/** Encoded size of a response without its header. */
function bodySize(answer: KvAnswer): number {
  switch (answer.kind) {
    case "range":
      return sizeOf(answer.entries) + flagSize(answer.more) + numberSize(answer.count);
    case "put":
      return sizeOf(answer.previous);
    case "deleteRange":
      return numberSize(answer.deleted) + sizeOf(answer.previous);
    case "txn":
      return answer.answers.reduce(
        (size, inner) => size + nestedSize(nestedSize(innerSize(inner))),
        flagSize(answer.succeeded),
      );
    default:
      return assertNever(answer);
  }
}

function sizeOf(pairs: Pairs): number {
  return "pieces" in pairs ? pairs.bytes : pairsSize(pairs);
}

function write(writer: Writer, tag: number, pairs: Pairs, gaps: Gap[] | undefined): void {
  if ("pieces" in pairs || (gaps !== undefined && pairs.length > 0)) {
    gaps!.push({ at: writer.position, tag, pairs });
  } else {
    writePairs(writer, tag, pairs);
  }
}

/** Encoded size of a response nested in a transaction, including its header. */
function innerSize(answer: KvAnswer): number {
  return nestedSize(numberSize(answer.revision)) + bodySize(answer);
}

function writeBody(writer: Writer, answer: KvAnswer, gaps: Gap[] | undefined): void {
  switch (answer.kind) {
    case "range":
      write(writer, 0x12, answer.entries, gaps);
      writeFlag(writer, 0x18, answer.more);
      writeNumber(writer, 0x20, answer.count);
      return;
    case "put":
      write(writer, 0x12, answer.previous, gaps);
      return;
    case "deleteRange":
      writeNumber(writer, 0x10, answer.deleted);
      write(writer, 0x1a, answer.previous, gaps);
      return;
    case "txn":
      writeFlag(writer, 0x10, answer.succeeded);
      for (const inner of answer.answers) writeInner(writer, inner, gaps);
      return;
    default:
      assertNever(answer);
  }
}

function writeInner(writer: Writer, answer: KvAnswer, gaps: Gap[] | undefined): void {
  const size = innerSize(answer);
  beginNested(writer, 0x1a, nestedSize(size));
  beginNested(writer, memberTags[answer.kind], size);
  beginNested(writer, headerTag, numberSize(answer.revision));
  writeNumber(writer, revisionTag, answer.revision);
  writeBody(writer, answer, gaps);
}
