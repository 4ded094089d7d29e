import { EngineError } from "../../../base/errors.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import type { KvCommand } from "../../../wire/codec/kv-command.ts";
import { LENT_BYTES_MIN, lenderOf } from "../../../wire/codec/lent-commands.ts";
import { encodePut, type LeasePutCommand } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeCompareAndSwap, encodeDelete } from "../../../wire/codec/write-command-encoder.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { briefCopy, expectedArgument, keyArgument, valueArgument } from "../argument-bytes.ts";
import { isBoolean, isNumber } from "../arguments/checks.ts";
import { declareOptions } from "../arguments/declare-call.ts";
import { type Bytes, CALL_CHECKS, type CallOptions, type PutResult } from "../client-types.ts";
import type { CompareAndSwapOptions, PutOptions } from "../engine-client.ts";
import { traced } from "../traced.ts";
import { AbstractKvClient } from "./abstract-kv-client.ts";
import type { Backend } from "./backend.ts";
import type { KvOutcome, KvWriteOutcome, WriteOptions } from "./kv-port.ts";
import { isLease, leaseIdOf } from "./lease.ts";
import { checkKeepLease, checkTtl, expiresAtOf, isTime } from "./ttl.ts";
import { txnCommand, txnParts } from "./txn-steps.ts";

/** Checks the options of `put` for all clients. @internal */
export const checkPut = declareOptions<PutOptions>("put", {
  ...CALL_CHECKS,
  ttlMs: isNumber,
  expiresAt: isTime,
  lease: isLease,
  keepLease: isBoolean,
});
const checkDelete = declareOptions<CallOptions>("delete", CALL_CHECKS);
const checkCompareAndSwap = declareOptions<CompareAndSwapOptions>("compareAndSwap", {
  ...CALL_CHECKS,
  keepLease: isBoolean,
});

/** Shared, or the log would retain a whole chunk for each command of a short-lived client. */
export const commandSlab = new Slab();

/**
 * Base class for clients that send writes as bytes. Each write is encoded once, synchronously, so
 * callers can reuse their arrays immediately.
 * @internal
 */
export abstract class EncodingClient extends AbstractKvClient {
  protected readonly slab = commandSlab;
  /** Only transactions borrow. The store keeps a large put's own buffer instead of copying its value. */
  readonly #txnMemory: Pick<Slab, "take">;

  constructor(lender: Pick<Backend, "lendCommand"> = {}) {
    super();
    this.#txnMemory = {
      take: (bytes) =>
        (bytes >= LENT_BYTES_MIN ? lender.lendCommand?.(bytes) : undefined) ??
        this.slab.take(bytes),
    };
  }

  /**
   * Executes an encoded `WriteCommand` and resolves to `finish(outcome)`. The bytes must not be
   * modified afterwards. Never throws synchronously.
   */
  abstract write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: WriteOptions,
  ): Promise<T>;

  /** See `EngineClient.put`. */
  put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    let command: Uint8Array;
    try {
      checkPut(options);
      const keyBytes = keyArgument.of(key, "key");
      const valueBytes = valueArgument.of(value, "value");
      const ttlMs = checkTtl(options?.ttlMs);
      const keepLease = options !== undefined && checkKeepLease(options);
      const lease = options?.lease === undefined ? undefined : leaseIdOf(options.lease, ttlMs);
      const expiresAtMs =
        options?.expiresAt === undefined ? undefined : expiresAtOf(options, this.dateShiftMs);
      command =
        expiresAtMs === undefined
          ? encodePut(this.slab, keyBytes, valueBytes, ttlMs, lease, keepLease)
          : encodeKvWrite(this.slab, {
              kind: "put",
              key: keyBytes,
              value: valueBytes,
              ttlMs: 0,
              expiresAtMs,
            });
    } catch (error) {
      return Promise.reject(encodingFailure(error));
    }
    return traced(this.write(command, putResult, options), options);
  }

  /** See `EngineClient.delete`. */
  delete(key: Bytes, options?: CallOptions): Promise<boolean> {
    return this.#encoded(
      () => {
        checkDelete(options);
        return encodeDelete(this.slab, keyArgument.of(key, "key"));
      },
      existed,
      options,
    );
  }

  /** See `EngineClient.compareAndSwap`. */
  compareAndSwap(
    key: Bytes,
    expected: Bytes | undefined,
    value: Bytes,
    options?: CompareAndSwapOptions,
  ): Promise<boolean> {
    const encode = (): Uint8Array => {
      checkCompareAndSwap(options);
      if (options?.keepLease && expected !== undefined) {
        return encodeKvWrite(this.slab, swapKeepingLease(key, expected, value));
      }
      return encodeCompareAndSwap(
        this.slab,
        keyArgument.of(key, "key"),
        expected === undefined ? undefined : expectedArgument.of(expected, "expected value"),
        valueArgument.of(value, "value"),
      );
    };
    return this.#encoded(encode, succeeded, options);
  }

  /** @internal */
  execute(command: KvCommand | LeasePutCommand, options?: CallOptions): Promise<KvOutcome> {
    const memory = command.kind === "txn" ? this.#txnMemory : this.slab;
    return this.#encoded(() => encodeKvWrite(memory, command), kvOutcome, options);
  }

  /** @internal */
  carry(command: Uint8Array, options?: WriteOptions): Promise<KvWriteOutcome> {
    return this.write(command, writeOutcome, options);
  }

  #encoded<T>(
    encode: () => Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: CallOptions | undefined,
  ): Promise<T> {
    let command: Uint8Array;
    try {
      command = encode();
    } catch (error) {
      return Promise.reject(encodingFailure(error));
    }
    const written = this.write(command, finish, options);
    return traced(
      command.length < LENT_BYTES_MIN ? written : givingBack(command, written),
      options,
    );
  }
}

function givingBack<T>(command: Uint8Array, written: Promise<T>): Promise<T> {
  return written.then((result) => {
    lenderOf(command)?.giveBack(command);
    return result;
  });
}

/** Converts a `CodecError` to `INVALID_REQUEST`, since it is caused by the caller's arguments. */
export function encodingFailure(error: unknown): unknown {
  if (!(error instanceof CodecError)) return error;
  return new EngineError("INVALID_REQUEST", error.message, { cause: error });
}

/** Uses a transaction, because a new field in the swap command would prevent a downgrade. */
function swapKeepingLease(key: Bytes, expected: Bytes, value: Bytes): KvCommand {
  // A transaction would take an object for a selection of keys, or for a comparison.
  const keyBytes = briefCopy(key, "key");
  const condition = { key: keyBytes, value: briefCopy(expected, "expected value") };
  return txnCommand(
    txnParts([condition], [{ kind: "put", key: keyBytes, value, keepLease: true }]),
  );
}

function putResult({ revision }: KvWriteOutcome): PutResult {
  return { revision };
}

export function existed(outcome: KvWriteOutcome): boolean {
  return outcome.existed;
}

function succeeded(outcome: KvWriteOutcome): boolean {
  return outcome.succeeded;
}

function kvOutcome({ succeeded, revision, detail }: KvWriteOutcome): KvOutcome {
  return { succeeded, revision, detail };
}

/** Copies the fields that callers may see, since a node's own outcome has more. @internal */
export function writeOutcome({
  succeeded,
  revision,
  existed,
  detail,
}: KvWriteOutcome): KvWriteOutcome {
  return { succeeded, revision, existed, detail };
}
