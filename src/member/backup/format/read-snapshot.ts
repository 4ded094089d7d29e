import { EngineError } from "../../../base/errors.ts";
import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { SnapshotDecoder } from "../../../wire/codec/snapshot-decoder.ts";
import type { SnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { decompressedIfNeeded } from "./compression.ts";

/** A snapshot file in pieces of any size, such as `SnapshotFile.pieces` or a file stream. */
export type SnapshotPieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** A batch of decoded records, along with the file's header. */
export interface SnapshotPart {
  readonly meta: SnapshotMeta;
  readonly records: readonly SnapshotRecord[];
  /** Bytes of the file read so far. */
  readonly bytes: number;
}

/**
 * Decodes a snapshot file incrementally, yielding parts as soon as the header is read. Each part is
 * valid only until the next is requested. The file is not verified until the end is reached.
 *
 * Rejects with `DATA_CORRUPTION` if the input is not a valid snapshot, or `VERSION_MISMATCH` if it
 * needs a newer version.
 */
export async function* readSnapshot(pieces: SnapshotPieces): AsyncGenerator<SnapshotPart> {
  const decoder = new SnapshotDecoder();
  for await (const piece of decompressedIfNeeded(pieces, "the backup")) {
    const records = orCorrupt(() => decoder.push(piece));
    const { meta, bytes } = decoder;
    if (meta !== undefined) yield { meta, records, bytes };
  }
  orCorrupt(() => decoder.end());
}

/** Runs `read` and reports decoding errors as corruption, since a node wrote the bytes. */
export function orCorrupt<T>(read: () => T): T {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    const message = `the snapshot cannot be read: ${cause.message}`;
    throw new EngineError("DATA_CORRUPTION", message, { cause });
  }
}
