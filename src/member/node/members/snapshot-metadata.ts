import type { SnapshotLabel } from "@d-engine/core";
import { create, storage } from "@d-engine/proto";

/** Converts a snapshot label to its wire form. A transfer also passes its chunk size. */
export function snapshotMetadata(
  { lastIncluded, checksum, bytes }: SnapshotLabel,
  chunkBytes = 0,
): storage.SnapshotMetadata {
  const { term, index } = lastIncluded;
  return create(storage.SnapshotMetadataSchema, {
    lastIncluded: { term: BigInt(term), index: BigInt(index) },
    checksum,
    bytes: BigInt(bytes),
    chunkBytes,
  });
}
