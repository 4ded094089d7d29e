import { EngineError } from "../../base/errors.ts";
import type { Reader } from "./reader.ts";

/** Handles an unknown field whose tag was just read: `refuseUnknownField` or `skipUnknownField`. */
export type OnUnknownField = (
  reader: Reader,
  message: string,
  tag: number,
  isKnown: boolean,
) => void;

/** Skips the field. Used for messages between client and server. */
export const skipUnknownField: OnUnknownField = (reader, message, tag, isKnown) => {
  reader.skipUnknown(message, tag, isKnown);
};

/**
 * Rejects the field whose tag was just read. Unlike wire messages, snapshots and log commands must
 * be decoded in full, because anything skipped would be lost permanently.
 *
 * @throws EngineError `VERSION_MISMATCH` for a field number that `message` does not have
 * @throws CodecError for a known field (`isKnown`) with the wrong wire type, or a malformed field
 */
export function refuseUnknownField(
  reader: Reader,
  message: string,
  tag: number,
  isKnown: boolean,
): never {
  const { offset } = reader;
  reader.skipUnknown(message, tag, isKnown);
  throw newerVersion(`${message} before byte ${offset} has field ${tag >>> 3}`);
}

/** Creates the error for stored data that was written by a newer version. */
export function newerVersion(what: string): EngineError {
  return new EngineError(
    "VERSION_MISMATCH",
    `${what}, which this version does not know; install the newer version that wrote it`,
  );
}
