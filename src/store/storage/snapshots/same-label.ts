import type { SnapshotLabel } from "../../../raft/message.ts";
import { sameBytes } from "../sha256.ts";

/** Whether two labels describe byte-identical files. */
export function sameLabel(a: SnapshotLabel, b: SnapshotLabel): boolean {
  return (
    a.lastIncluded.index === b.lastIncluded.index &&
    a.lastIncluded.term === b.lastIncluded.term &&
    a.bytes === b.bytes &&
    sameBytes(a.checksum, b.checksum)
  );
}
