import { createHash } from "node:crypto";
import type { FileBytes } from "../../src/etcd/bolt/bolt-reader.ts";
import { Maintenance, type SnapshotResponse } from "../../src/wire/proto/etcd.ts";
import type { Bed } from "./bed.ts";

/** Returns the bytes that `etcdctl snapshot save` would write. */
export async function savedSnapshot(bed: Bed): Promise<Buffer> {
  const answers: SnapshotResponse[] = [];
  bed.open(Maintenance.method.snapshot, (answer) => answers.push(answer)).send({});
  const isWhole = () => answers.at(-1)?.remainingBytes === 0n && answers.at(-1)?.blob.length === 32;
  await bed.running.clock.advanceUntil(isWhole);
  return Buffer.concat(answers.map(({ blob }) => blob));
}

/** Verifies a snapshot's trailing checksum and returns its data. */
export function checkedBytes(snapshot: Buffer): FileBytes {
  const file = snapshot.subarray(0, -32);
  const checksum = createHash("sha256").update(file).digest();
  if (!checksum.equals(snapshot.subarray(-32))) throw new Error("snapshot checksum mismatch");
  return { size: file.length, read: (at, length) => file.subarray(at, at + length) };
}
