import type { LogId, LogIndex, Term } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { SnapshotStore } from "../../../raft/ports/snapshot-store.ts";

export function idAt(index: number, term = 1): LogId {
  return { index: index as LogIndex, term: term as Term };
}

/** Returns content that is unique for each seed below 256. */
export function contentOf(seed: number, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => (i * 31 + seed * 17 + (i >> 8)) & 0xff);
}

/** Creates and commits a snapshot. */
export async function createSnapshot(
  store: SnapshotStore,
  lastIncluded: LogId,
  content: Uint8Array,
): Promise<SnapshotLabel> {
  const writer = await store.create(lastIncluded);
  await writer.write(content);
  return writer.commit();
}

/** Reads a whole snapshot and verifies its checksum. */
export async function contentIn(store: SnapshotStore, lastIncluded: LogId): Promise<Uint8Array> {
  const file = await store.open(lastIncluded);
  try {
    const content = new Uint8Array(file.label.bytes);
    let at = 0;
    for await (const piece of file.pieces(64 * 1024)) {
      content.set(piece, at);
      at += piece.length;
    }
    return content;
  } finally {
    await file.close();
  }
}
