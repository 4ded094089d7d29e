import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { RedisImport } from "../../adapters/ioredis/store/redis-import.ts";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { checkOf, isBoolean, isFunction, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { isFull } from "../../client/api/retry.ts";
import { dateMsOf } from "../../coordination/recipe-ports.ts";
import { refuseUserFile } from "../../platform/user-files/user-file.ts";
import { KeyWriter } from "./key-writer.ts";
import { QueueImports } from "./queue-imports.ts";
import { type Chunks, readKeyLines, refusalOf } from "./read-lines.ts";

/** Options for `importKeys`. `timeoutMs` applies to each transaction, not to the whole import. */
export interface ImportOptions extends CallOptions {
  /**
   * Writes only the keys and Redis keys that the store lacks, and skips the queues that already have jobs.
   * @defaultValue false, which overwrites keys and refuses such a queue
   */
  readonly keepExisting?: boolean | undefined;
  /** Called many times a second, with the bytes that the phase has read, and the size of a file. */
  readonly onProgress?:
    | ((progress: {
        phase: "checking" | "writing";
        bytes: number;
        bytesTotal: number | undefined;
      }) => void)
    | undefined;
}

/** The result of `importKeys`. Each key of the input counts in one of the three numbers. */
export interface ImportResult {
  /** The number of keys that were written. */
  readonly written: number;
  /** The number of keys that were left alone: because of `keepExisting`, in a queue that has been imported before, or because they are Redis's garbage. */
  readonly kept: number;
  /** The number of keys that were skipped because their end time has passed. */
  readonly expired: number;
  /** The names of the queues that `keepExisting` has skipped. */
  readonly keptQueues: readonly string[];
}

const checkImport = declareCall("importKeys", {
  client: checkOf(
    "a client, such as engine.client()",
    (value) => typeof Object(value).txn === "function",
  ),
  input: checkOf("a path, or a stream of text or bytes", (value) => {
    if (ArrayBuffer.isView(value)) return false;
    return Symbol.asyncIterator in Object(value) || Symbol.iterator in Object(value);
  }),
  options: isOptions<ImportOptions>({
    ...CALL_CHECKS,
    keepExisting: isBoolean,
    onProgress: isFunction,
  }),
});

/**
 * Writes the keys of an export to a store, or those of any JSON Lines with `key` and `value`. A queue or a
 * Redis key consists of several keys, and is kept, replaced or refused as a whole. Replacing a Redis key deletes its old
 * members; nothing else is deleted. The size of the input does not affect the memory needed.
 *
 * `input` is a path, or a stream. A file is checked first, so one that is malformed or cut off changes
 * nothing. The keys are then written in many transactions. If the import stops partway, repeat it.
 *
 * @throws EngineError `INVALID_REQUEST` with the number of the line, if that is invalid or exceeds a
 *   limit of the store; `DISK_FULL`; any other error of a write. Its `outcome` is `rejected` only if
 *   the store has not changed.
 * @example
 * const { written, kept } = await importKeys(engine.client(), "orders.jsonl", { keepExisting: true });
 */
export async function importKeys(
  client: EngineClient,
  input: string | AsyncIterable<Uint8Array | string> | Iterable<Uint8Array | string>,
  options?: ImportOptions,
): Promise<ImportResult> {
  checkImport({ client, input, options });
  const { keepExisting = false, onProgress, ...bounds } = options ?? {};
  const isPath = typeof input === "string";
  const name = isPath ? input : "the input";
  const file = isPath ? await stat(input).catch(() => undefined) : undefined;
  const bytesTotal = file?.isFile() ? file.size : undefined;
  const lines = (phase: "checking" | "writing") =>
    readKeyLines(
      counted(isPath ? fileChunks(input) : input, (bytes) => {
        bounds.signal?.throwIfAborted();
        onProgress?.({ phase, bytes, bytesTotal });
      }),
      name,
    );
  const clock = AbstractKvClient.clockOf(client);
  const setup = {
    ...{ client, name, keepExisting, bounds },
    nowMs: () => dateMsOf(clock),
    refusal: (number: number, problem: string) => refusalOf(name, number, problem),
  };
  // A pipe can be read only once.
  if (bytesTotal !== undefined) {
    const [queues, redis] = [new QueueImports(setup), new RedisImport({ ...setup, isCheck: true })];
    for await (const line of lines("checking"))
      if (!(RedisImport.mayOwn(line.key) && (await redis.take(line)))) await queues.admit(line);
    await redis.finish();
    queues.finish();
  }
  const [queues, writer] = [new QueueImports(setup), new KeyWriter(setup)];
  const redis = new RedisImport({ ...setup, isCheck: false });
  let [skipped, expired] = [0, 0];
  try {
    for await (const line of lines("writing")) {
      if (RedisImport.mayOwn(line.key) && (await redis.take(line))) continue;
      const write = await queues.admit(line);
      if (write === undefined) skipped += 1;
      else if (write.expiresAt !== undefined && write.expiresAt <= setup.nowMs()) expired += 1;
      else await writer.add(write);
    }
    await redis.finish();
    queues.finish();
    await writer.flush();
  } catch (error) {
    if (error === bounds.signal?.reason) throw error;
    const mayHaveWritten = writer.mayHaveWritten || redis.mayHaveWritten;
    throw explained(error, mayHaveWritten, Math.min(writer.nextLine, redis.nextLine));
  }
  return {
    written: writer.written + redis.written,
    kept: writer.kept + redis.kept + skipped,
    expired: expired + redis.expired,
    keptQueues: queues.kept,
  };
}

/** Says how far the import has come. Once anything is written, no failure is a plain refusal. */
function explained(cause: unknown, mayHaveWritten: boolean, nextLine: number): unknown {
  if (!mayHaveWritten && !isEngineError(cause)) return cause;
  const { code, message } = isEngineError(cause)
    ? cause
    : ({
        code: "OUTCOME_UNKNOWN",
        message: cause instanceof Error ? cause.message : String(cause),
      } as const);
  if (!mayHaveWritten)
    return new EngineError(code, `${message}. Nothing was imported`, {
      cause,
      outcome: "rejected",
    });
  const done =
    nextLine === 1
      ? "Some lines may be imported"
      : `The lines before line ${nextLine} are imported, and some later ones may be`;
  const todo = isFull(cause) ? "make room, and repeat the import" : "you can repeat the import";
  return new EngineError(code, `${message}. ${done}; ${todo}`, { cause, outcome: "unknown" });
}

async function* fileChunks(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path);
  } catch (cause) {
    refuseUserFile(path, "a file in JSON Lines", cause);
  }
}

async function* counted(
  chunks: Chunks,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array | string> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += typeof chunk === "string" ? Buffer.byteLength(chunk) : (chunk?.length ?? 0);
    onBytes(bytes);
    yield chunk;
  }
}
