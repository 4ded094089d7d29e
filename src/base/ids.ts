/** Identifies a cluster member. A nonzero unsigned 32-bit integer. */
export type NodeId = number & { readonly brand: "NodeId" };
/** A Raft term (paper §5.1). It only increases, and is 0 before the first election. */
export type Term = number & { readonly brand: "Term" };
/** A position in the replicated log. The first entry has index 1; 0 means "before the log". */
export type LogIndex = number & { readonly brand: "LogIndex" };
/** The sequence number of a persistence batch. It restarts at 1 on every run of a node. */
export type BatchId = number & { readonly brand: "BatchId" };
/** An id chosen by the driver to match a request with its reply. */
export type RequestId = number & { readonly brand: "RequestId" };

/** A position in the log together with the term in which its entry was created. */
export interface LogId {
  readonly term: Term;
  readonly index: LogIndex;
}

/** The position before the first entry of any log. */
export const LOG_ORIGIN: LogId = Object.freeze({ term: 0 as Term, index: 0 as LogIndex });

const nodeIdMax = 0xffff_ffff;

/** Validates a node id. Throws `RangeError` unless it is an integer from 1 to 2^32 - 1. */
export function nodeId(value: number): NodeId {
  if (!Number.isInteger(value) || value < 1 || value > nodeIdMax) {
    throw new RangeError(`node id must be an integer from 1 to ${nodeIdMax}, got ${value}`);
  }
  return value as NodeId;
}

/** Validates a term. Throws `RangeError` unless it is an integer from 0 to 2^53 - 1. */
export function term(value: number): Term {
  return checkedCounter("term", value) as Term;
}

/** Validates a log index. Throws `RangeError` unless it is an integer from 0 to 2^53 - 1. */
export function logIndex(value: number): LogIndex {
  return checkedCounter("log index", value) as LogIndex;
}

function checkedCounter(what: string, value: number): number {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`${what} must be an integer from 0 to 2^53 - 1, got ${value}`);
  }
  return value;
}

/** Orders positions as elections do (paper §5.4.1): the later term wins, then the longer log. */
export function compareLogIds(a: LogId, b: LogId): number {
  return a.term - b.term || a.index - b.index;
}
