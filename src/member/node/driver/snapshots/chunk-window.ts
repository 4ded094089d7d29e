import type { InstallSnapshot } from "../../../../raft/message.ts";

/** Returns the number of chunks in a snapshot of `bytes` bytes. */
export function chunkCount(bytes: number, chunkBytes: number): number {
  return Math.ceil(bytes / chunkBytes);
}

/** Checks that a message's sizes and sequence numbers are consistent, so offsets can be trusted. */
export function isWellFormed(message: InstallSnapshot): boolean {
  const { label, chunkBytes, totalChunks, chunks } = message;
  if (!Number.isSafeInteger(chunkBytes) || chunkBytes < 1) return false;
  if (!Number.isSafeInteger(label.bytes) || label.bytes < 1) return false;
  if (totalChunks !== chunkCount(label.bytes, chunkBytes)) return false;
  if (label.checksum.length !== 32) return false;
  let expected = chunks[0]?.sequence ?? 0;
  for (const { sequence, data } of chunks) {
    if (sequence !== expected || !Number.isInteger(sequence) || sequence < 0) return false;
    if (data.length !== Math.min(chunkBytes, label.bytes - sequence * chunkBytes)) return false;
    expected += 1;
  }
  return true;
}
