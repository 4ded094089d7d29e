import { EngineError } from "../../../base/errors.ts";
import type { TxnOperation } from "../../../wire/codec/kv-command.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import type { KvStore } from "../kv-store.ts";
import { spanRange } from "../prefix-range.ts";
import type { RecordVisitor } from "../records/record-reader.ts";
import type { DiskReserve } from "./disk-reserve.ts";

const MIB = 2 ** 20;
/** The part of the free space that one command's events may take. */
const freeShare = 3 / 4;
/** This much can wait in memory, so small ranges can be deleted without any free space. */
const alwaysBytes = MIB;
/** The space that an event takes in its page, besides the key and the value. */
const eventBytes = 64;
/** The number of keys at each end of a range from which its size is estimated. */
const sampleKeys = 16;

/**
 * Throws `DISK_FULL` if a command deletes more than the disk can take. Keys and small values are
 * copied into the history, and no file is freed before the command's end. If the disk ran out before
 * that, the node could apply nothing more, not even the compaction that frees the space.
 */
export function checkRangeDeletes(command: WriteCommand, store: KvStore, disk: DiskReserve): void {
  if (command.kind !== "deleteRange" && command.kind !== "txn") return;
  const freeBytes = disk.reading?.freeBytes ?? Number.POSITIVE_INFINITY;
  const bytesMax = Math.max(alwaysBytes, freeBytes * freeShare);
  if (store.bytes + store.records.size * eventBytes <= bytesMax) return;
  const bytes = copiedBytes(command, store);
  if (bytes <= bytesMax) return;
  throw new EngineError(
    "DISK_FULL",
    `deleting these keys at once needs about ${Math.ceil(bytes / MIB)} MiB for the history, and ` +
      `the disk has ${Math.floor(freeBytes / MIB)} MiB free: delete them in smaller ranges`,
  );
}

function copiedBytes(part: TxnOperation, store: KvStore): number {
  if (part.kind === "txn") {
    const sumOf = (branch: readonly TxnOperation[]): number =>
      branch.reduce((sum, inner) => sum + copiedBytes(inner, store), 0);
    return Math.max(sumOf(part.success), sumOf(part.failure));
  }
  if (part.kind !== "deleteRange" || part.rangeEnd === undefined) return 0;
  const range = spanRange(part);
  const count = store.records.count(range);
  const { inlineBytesMax } = store.forest.space.pager.sizes;
  if (count <= 2 * sampleKeys) return count * (eventBytes + inlineBytesMax);
  let [sampled, bytes] = [0, 0];
  const visit: RecordVisitor = (key, { from, to }) => {
    // An event only refers to a large value.
    bytes += eventBytes + key.length + (to - from <= inlineBytesMax ? to - from : 0);
    return ++sampled % sampleKeys !== 0;
  };
  store.records.walk(range, visit);
  store.records.walkBack(range, visit);
  return (bytes / sampled) * count;
}
