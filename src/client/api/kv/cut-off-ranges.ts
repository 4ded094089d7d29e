import { EngineError, isEngineError } from "../../../base/errors.ts";
import type {
  KeySpan,
  RangeQuery,
  RangeResult,
  TxnCommand,
  TxnOperation,
  TxnOperationResult,
  TxnResult,
} from "../../../wire/codec/kv-command.ts";
import type { CallOptions } from "../client-types.ts";
import type { KvPort } from "./kv-port.ts";

/*
 * The store returns at most 1 MiB for all range steps of a transaction, and cuts off the rest. A step
 * that was cut off completely looks like a missing key. So the client reads such steps again, at the
 * revision that the transaction saw (rule: whole-reads).
 */

/** The client stops reading steps again once it has this many bytes of them. */
const rereadBytesMax = 64 * 1024 * 1024;
const parallelReadsMax = 8;

/** A step that the transaction has executed, other than a nested transaction. */
interface Executed {
  readonly span: KeySpan;
  readonly result: TxnOperationResult;
  /** Set for a range step. */
  readonly query: RangeQuery | undefined;
}

/** For each range result that was cut off: the whole result, or why it could not be read. */
export type Rereads = ReadonlyMap<RangeResult, RangeResult | EngineError>;

/** Whether any branch has a range step. */
export function hasRangeStep({ success, failure }: TxnCommand): boolean {
  return success.some(reads) || failure.some(reads);
}

function reads(operation: TxnOperation): boolean {
  return operation.kind === "range" || (operation.kind === "txn" && hasRangeStep(operation));
}

/** Whether the size limit has cut off any range step of the branch that ran. */
export function hasCutOffRange(txn: TxnCommand, { succeeded, results }: TxnResult): boolean {
  const operations = succeeded ? txn.success : txn.failure;
  for (let at = 0; at < results.length; at++) {
    const [operation, result] = [operations[at], results[at]!];
    if (operation?.kind === "range" && isCutOff(operation, result)) return true;
    if (operation?.kind === "txn" && result.kind === "txn" && hasCutOffRange(operation, result))
      return true;
  }
  return false;
}

/** Reads the steps again that were cut off. Never rejects, because the transaction was applied. */
export async function rereadCutOffRanges(
  port: KvPort,
  txn: TxnCommand,
  { result, revision }: { readonly result: TxnResult; readonly revision: number },
  options: CallOptions | undefined,
): Promise<Rereads> {
  const steps = executedSteps(txn, result);
  const writes = [...steps.entries()].filter(([, step]) => hasChanged(step.result));
  const pending = steps.entries();
  const rereads = new Map<RangeResult, RangeResult | EngineError>();
  let bytes = 0;
  let failure: unknown;
  const reread = async (at: number, query: RangeQuery, cut: RangeResult): Promise<RangeResult> => {
    if (failure !== undefined) throw failure;
    if (bytes >= rereadBytesMax) throw new Error("its steps return more than 64 MiB");
    const changes = writes.filter(([, { span }]) => overlap(span, query));
    const isChangedLater = changes.some(([index]) => index > at);
    if (isChangedLater && changes.some(([index]) => index < at))
      throw new Error("it changes this range both before and after the step");
    // All changes of a transaction share one revision, which is the one that it reports.
    const seen = isChangedLater ? revision - 1 : revision;
    const whole = await readAt(port, query, seen, options).catch((error: unknown) => {
      if (!isEngineError(error, "COMPACTED")) failure = error;
      throw error;
    });
    for (const { key, value } of whole.entries) bytes += key.length + value.length;
    return { ...whole, revision: cut.revision };
  };
  const readers = Array.from({ length: parallelReadsMax }, async () => {
    for (const [at, { query, result: cut }] of pending) {
      if (query === undefined || cut.kind !== "range" || !isCutOff(query, cut)) continue;
      rereads.set(cut, await reread(at, query, cut).catch(unreadable));
    }
  });
  await Promise.all(readers);
  return rereads;
}

function hasChanged(result: TxnOperationResult): boolean {
  return result.kind === "put" || (result.kind === "deleted" && result.deleted > 0);
}

function isCutOff({ limit }: RangeQuery, result: TxnOperationResult): boolean {
  return result.kind === "range" && result.more && (limit === 0 || result.entries.length < limit);
}

function executedSteps(txn: TxnCommand, { succeeded, results }: TxnResult): Executed[] {
  return (succeeded ? txn.success : txn.failure).flatMap((operation, at): Executed[] => {
    const result = results[at]!;
    if (operation.kind === "txn")
      return result.kind === "txn" ? executedSteps(operation, result) : [];
    const rangeEnd = operation.kind === "put" ? undefined : operation.rangeEnd;
    const query = operation.kind === "range" ? operation : undefined;
    return [{ span: { key: operation.key, rangeEnd }, result, query }];
  });
}

function overlap(a: KeySpan, b: KeySpan): boolean {
  return isBeforeEnd(a.key, b) && isBeforeEnd(b.key, a);
}

/** An empty `rangeEnd` means that the span has no end. */
function isBeforeEnd(key: Uint8Array, span: KeySpan): boolean {
  if (span.rangeEnd === undefined) return Buffer.compare(key, span.key) <= 0;
  return span.rangeEnd.length === 0 || Buffer.compare(key, span.rangeEnd) < 0;
}

async function readAt(
  port: KvPort,
  query: RangeQuery,
  revision: number,
  options: CallOptions | undefined,
): Promise<RangeResult> {
  const read = async (at: number): Promise<RangeResult> => {
    const bounds = { ...options, consistency: "linearizable" } as const;
    const result = await port.query({ ...query, revision: at }, bounds);
    if (result.kind === "range") return result;
    throw new EngineError("INVALID_RESPONSE", "unexpected response type for a range request");
  };
  try {
    return await read(revision);
  } catch (error) {
    if (!isEngineError(error, "COMPACTED") || query.rangeEnd !== undefined) throw error;
    // Large values shorten the history. A key that has not changed since does not need it.
    const present = await read(0);
    const [entry] = present.entries;
    if (entry === undefined || entry.modRevision > revision) throw error;
    return present;
  }
}

function unreadable(cause: unknown): EngineError {
  const why = cause instanceof Error ? cause.message : String(cause);
  const message =
    "the transaction was applied, but this step's entries exceed the 1 MiB that a transaction " +
    `returns, and could not be read separately: ${why}. The keys exist; read them with range()`;
  return new EngineError("INVALID_RESPONSE", message, { cause, outcome: "unknown" });
}
