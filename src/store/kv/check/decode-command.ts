import { EngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { LimitError } from "../../../wire/codec/request-limits.ts";
import type { DecodedWriteCommand, WriteCommand } from "../../../wire/codec/write-command.ts";
import {
  decodeWriteCommand,
  decodeWriteCommandWithin,
} from "../../../wire/codec/write-command-decoder.ts";
import { KV_LIMITS_DEFAULTS, type KvLimits } from "../limits.ts";
import { refuse } from "./check-sizes.ts";
import { checkTxnCount } from "./check-txn.ts";

/** Decodes a committed command of any size. Throws `DATA_CORRUPTION` if it is invalid. */
export function decodeLogged(bytes: Uint8Array, index: LogIndex): WriteCommand {
  try {
    return known(decodeWriteCommand(bytes), index);
  } catch (cause) {
    throw undecodable(cause, index);
  }
}

/**
 * Decodes a command before it is proposed. Throws `INVALID_REQUEST` if the bytes are not a valid
 * command, and stops early once the command is too large for the default limit too. A lower limit
 * is checked later, because a follower must still redirect a transaction that exceeds
 * its own limit but not the leader's.
 */
export function decodeProposed(bytes: Uint8Array, limits: KvLimits): WriteCommand {
  const operationsMax = Math.max(KV_LIMITS_DEFAULTS.txnOperationsMax, limits.txnOperationsMax);
  try {
    return known(decodeWriteCommandWithin(bytes, operationsMax), undefined);
  } catch (cause) {
    if (!(cause instanceof LimitError)) throw undecodable(cause, undefined);
    if (cause.what !== "fields") checkTxnCount(cause.what, cause.max + 1, limits);
    return refuse(`the write command has more than ${cause.max} fields; send each field once`);
  }
}

function known(command: DecodedWriteCommand, index: LogIndex | undefined): WriteCommand {
  if (command.kind !== "none") return command;
  throw failure("has no operation that this version supports", index);
}

function undecodable(cause: unknown, index: LogIndex | undefined): unknown {
  if (!(cause instanceof CodecError)) return cause;
  return failure(`cannot be decoded: ${cause.message}`, index, { cause });
}

function failure(problem: string, index: LogIndex | undefined, options = {}): EngineError {
  return index === undefined
    ? new EngineError("INVALID_REQUEST", `the write command ${problem}`, options)
    : new EngineError("DATA_CORRUPTION", `the command in log entry ${index} ${problem}`, options);
}
