import type { LogId } from "../../../base/ids.ts";
import { readSmallFile, replaceSmallFile } from "../small-file.ts";
import type { SnapshotContext } from "./snapshot-context.ts";
import { snapshotCorruption } from "./snapshot-errors.ts";
import { checksumName, snapshotName } from "./snapshot-name.ts";

/** Writes a snapshot's checksum file atomically and durably, before the snapshot is published. */
export async function writeChecksum(
  { directory, fileSystem }: SnapshotContext,
  lastIncluded: LogId,
  checksum: Uint8Array,
): Promise<void> {
  const line = new TextEncoder().encode(lineOf(lastIncluded, checksum));
  await replaceSmallFile(fileSystem, directory, checksumName(lastIncluded), line);
}

/**
 * Reads a checksum file. Rejects with `DATA_CORRUPTION` unless it has exactly the expected format.
 */
export async function readChecksum(
  { directory, fileSystem }: SnapshotContext,
  lastIncluded: LogId,
): Promise<Uint8Array> {
  const path = `${directory}/${checksumName(lastIncluded)}`;
  const text = new TextDecoder().decode(await readSmallFile(fileSystem, path, lineBytesMax));
  const match = /^([0-9a-f]{64}) /.exec(text);
  if (match !== null) {
    const checksum = Uint8Array.fromHex(match[1]!);
    if (text === lineOf(lastIncluded, checksum)) return checksum;
  }
  throw snapshotCorruption(path, `it is not the SHA-256 of ${snapshotName(lastIncluded)}`);
}

/** Formats a line as `sha256sum` does. */
function lineOf(lastIncluded: LogId, checksum: Uint8Array): string {
  return `${checksum.toHex()}  ${snapshotName(lastIncluded)}\n`;
}

/** Longer than any valid line. */
const lineBytesMax = 512;
