import { createHash } from "node:crypto";
import type { KvView } from "@d-engine/kv";
import { planEtcdFile } from "./etcd-file.js";

/** Yields an etcd snapshot in chunks, then the checksum that `etcdctl snapshot restore` needs. */
export async function* etcdSnapshotPieces(view: KvView): AsyncGenerator<Uint8Array, void> {
  const planning = planEtcdFile(view);
  let part = planning.next();
  while (!part.done) part = planning.next();
  const checksum = createHash("sha256");
  for (const piece of part.value.pieces()) {
    checksum.update(piece);
    yield piece;
  }
  yield checksum.digest();
}
