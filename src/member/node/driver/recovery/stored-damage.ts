import { EngineError, isEngineError } from "../../../../base/errors.ts";
import type { LogIndex } from "../../../../base/ids.ts";
import { InvariantViolation } from "../../../../base/invariant.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import { PageFailure } from "../../../../raft/ports/page-store.ts";
import type { SnapshotFile } from "../../../../raft/ports/snapshot-store.ts";
import { CodecError } from "../../../../wire/codec/codec-error.ts";

/** `DATA_CORRUPTION` for an entry or a snapshot that has valid checksums but cannot be used. */
export class StoredDamage extends EngineError {
  /** The entry that cannot be applied; `undefined` if the snapshot cannot be loaded. */
  readonly index: LogIndex | undefined;
  /** A description of the problem, without the location or the advice. */
  readonly what: string;

  constructor(subject: string, found: Pick<StoredDamage, "index" | "what">, cause: Error) {
    const advice = "run 'd-engine repair' to see what was lost and how to recover";
    super("DATA_CORRUPTION", `${subject}: ${found.what}; ${advice}`, { cause });
    this.index = found.index;
    this.what = found.what;
  }
}

/** Returns the error to report when applying the stored entry `index` threw `error`. */
export function entryFailure(
  log: Pick<LogStore, "locationOf">,
  index: LogIndex,
  error: unknown,
): unknown {
  const location = log.locationOf?.(index);
  const path = location?.path ?? "the log";
  const at = location === undefined ? "" : ` at byte ${location.offset}`;
  if (!isCausedByData(error)) return naming(`${path}${at}, entry ${index}`, error);
  const what = `entry ${index} cannot be applied: ${error.message}`;
  return new StoredDamage(`${path} is damaged${at}`, { index, what }, error);
}

/** Returns the error to report when loading `file`, whose checksum is valid, threw `error`. */
export function snapshotFailure({ path = "the snapshot" }: SnapshotFile, error: unknown): unknown {
  if (!isCausedByData(error)) return naming(path, error);
  const what = `it cannot be loaded: ${error.message}`;
  return new StoredDamage(`${path} is damaged`, { index: undefined, what }, error);
}

/**
 * Whether the stored data caused the error. Other errors, such as a lack of memory or a bug in a
 * custom state machine, must not count as corruption, or a repair would offer to discard intact
 * data.
 */
function isCausedByData(error: unknown): error is Error {
  // A damaged page says nothing about the entry or the snapshot that made the store read it.
  if (error instanceof PageFailure) return false;
  if (error instanceof InvariantViolation || error instanceof CodecError) return true;
  return isEngineError(error, "DATA_CORRUPTION");
}

/** Adds the location to a `VERSION_MISMATCH`, and returns other errors unchanged. */
function naming(location: string, error: unknown): unknown {
  if (!isEngineError(error, "VERSION_MISMATCH")) return error;
  return new EngineError(error.code, `${location}: ${error.message}`, { cause: error });
}
