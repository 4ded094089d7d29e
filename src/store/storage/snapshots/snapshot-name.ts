import type { LogId, LogIndex, Term } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";

/**
 * File names in the `snapshots` directory. Terms and indexes have sixteen digits, so that names
 * sort by position:
 *
 * - `snapshot-TERM-INDEX.pb`: a complete snapshot, one `d_engine.common.Snapshot` message;
 * - `snapshot-TERM-INDEX.pb.sha256`: its checksum, in the format of `sha256sum -c`;
 * - `snapshot-TERM-INDEX.SHA256.BYTES.partial`: a snapshot being received, with its expected
 *   checksum and size in the name. `….partial.mark` records how much of it is durable;
 * - `….tmp`: a file that was being written when its process exited.
 *
 * A snapshot is complete when both of its files exist. The content is synced first, then the
 * checksum file is made durable, and then the content is renamed and the directory synced. So a
 * checksum without a snapshot is a crash leftover and is removed, while a snapshot without a
 * checksum was once complete and is now damaged.
 */
export type SnapshotFileName =
  | { readonly kind: "snapshot" | "checksum"; readonly lastIncluded: LogId }
  | { readonly kind: "partial" | "mark"; readonly label: SnapshotLabel }
  | { readonly kind: "temporary" }
  | { readonly kind: "foreign" };

export function snapshotName({ term, index }: LogId): string {
  return `snapshot-${digits(term)}-${digits(index)}.pb`;
}

export function checksumName(lastIncluded: LogId): string {
  return `${snapshotName(lastIncluded)}.sha256`;
}

export function partialName({ lastIncluded, checksum, bytes }: SnapshotLabel): string {
  const { term, index } = lastIncluded;
  return `snapshot-${digits(term)}-${digits(index)}.${checksum.toHex()}.${bytes}.partial`;
}

export function markName(label: SnapshotLabel): string {
  return `${partialName(label)}.mark`;
}

/** Returns a temporary name. `number` makes it unique within this process. */
export function temporaryName(lastIncluded: LogId, number: number): string {
  return `${snapshotName(lastIncluded)}.${number}.tmp`;
}

export function parseSnapshotName(name: string): SnapshotFileName {
  if (!name.startsWith("snapshot-")) return { kind: "foreign" };
  if (name.endsWith(".tmp")) return { kind: "temporary" };
  const complete = /^snapshot-(\d{16})-(\d{16})\.pb(\.sha256)?$/.exec(name);
  if (complete !== null) {
    const kind = complete[3] === undefined ? "snapshot" : "checksum";
    return { kind, lastIncluded: logIdOf(complete[1]!, complete[2]!) };
  }
  const partial = /^snapshot-(\d{16})-(\d{16})\.([0-9a-f]{64})\.(\d{1,16})\.partial(\.mark)?$/.exec(
    name,
  );
  if (partial === null) return { kind: "foreign" };
  const lastIncluded = logIdOf(partial[1]!, partial[2]!);
  const label = {
    lastIncluded,
    checksum: Uint8Array.fromHex(partial[3]!),
    bytes: Number(partial[4]),
  };
  return { kind: partial[5] === undefined ? "partial" : "mark", label };
}

function logIdOf(term: string, index: string): LogId {
  return { term: Number(term) as Term, index: Number(index) as LogIndex };
}

/** Sixteen digits are enough for any safe integer. */
function digits(value: number): string {
  return String(value).padStart(16, "0");
}
