import type { SnapshotLabel } from "../../../raft/message.ts";

/** Whether two labels describe byte-identical files. */
export function sameLabel(a: SnapshotLabel, b: SnapshotLabel): boolean {
  return (
    a.lastIncluded.index === b.lastIncluded.index &&
    a.lastIncluded.term === b.lastIncluded.term &&
    a.bytes === b.bytes &&
    Buffer.compare(a.checksum, b.checksum) === 0
  );
}
