import type { SnapshotLabel } from "../../../raft/message.ts";
import { create, storage } from "../../../wire/proto/index.ts";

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
