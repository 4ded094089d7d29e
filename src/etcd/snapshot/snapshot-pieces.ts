import { createHash } from "node:crypto";
import type { KvView } from "../../store/kv/kv-view.ts";
import { planEtcdFile } from "./etcd-file.ts";

/** The caller writes each chunk with a system call, which costs more than building a page. */
const chunkBytes = 64 * 1024;

/** Yields an etcd snapshot in chunks, then the checksum that `etcdctl snapshot restore` needs. */
export async function* etcdSnapshotPieces(view: KvView): AsyncGenerator<Uint8Array, void> {
  const planning = planEtcdFile(view);
  let part = planning.next();
  while (!part.done) part = planning.next();
  const checksum = createHash("sha256");
  for (const piece of batched(part.value.pieces())) {
    checksum.update(piece);
    yield piece;
  }
  yield checksum.digest();
}

function* batched(pieces: Iterable<Uint8Array>): Generator<Uint8Array, void> {
  const batch: Uint8Array[] = [];
  let bytes = 0;
  for (const piece of pieces) {
    batch.push(piece);
    bytes += piece.length;
    if (bytes < chunkBytes) continue;
    yield Buffer.concat(batch.splice(0));
    bytes = 0;
  }
  if (bytes > 0) yield Buffer.concat(batch);
}
