import { EngineError } from "../../../base/errors.ts";
import type { LogId } from "../../../base/ids.ts";
import { FileDamage } from "../storage-errors.ts";

/** Returns the error for a damaged snapshot file, with advice. */
export function snapshotCorruption(path: string, what: string): FileDamage {
  return new FileDamage(
    { path, offset: undefined, what },
    `${path} is damaged: ${what}; run 'd-engine repair' to see whether it is needed and ` +
      "what can be done",
  );
}

/**
 * The error for a received snapshot that does not match its expected size or checksum. Stored data
 * is unaffected.
 */
export function transferCorruption(path: string, what: string): EngineError {
  return new EngineError(
    "DATA_CORRUPTION",
    `${path} was damaged in transfer: ${what}; it was removed and must be sent again from the start`,
  );
}

export function notRetained({ index, term }: LogId, directory: string): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `${directory} holds no snapshot up to entry ${index} of term ${term}: open a newer one`,
  );
}

export function beyondLabel(bytes: number, labelBytes: number): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `received ${bytes} bytes of a snapshot that has only ${labelBytes}: send it again from the start`,
  );
}

export function storeClosed(): EngineError {
  return new EngineError("CLOSED", "the snapshot store is closed");
}

export function writerEnded(): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    "this snapshot writer was already committed, aborted or suspended: start a new one",
  );
}

export function snapshotDiskFull(directory: string, cause: unknown): EngineError {
  return new EngineError(
    "DISK_FULL",
    `${directory} has no space for a snapshot, even after deleting older ones: free some disk space`,
    { cause },
  );
}
