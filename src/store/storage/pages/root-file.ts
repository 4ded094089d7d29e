import { crc32 } from "node:zlib";
import type { LogId } from "../../../base/ids.ts";
import type { SnapshotFile } from "../../../raft/ports/snapshot-store.ts";
import { pathDamage } from "../directory/file-kinds.ts";

/**
 * A root file holds, in little-endian numbers: the CRC-32 of all that follows (4 bytes); the number
 * of page files (4 bytes); the number (4 bytes) and the size (8 bytes) of each; and the content,
 * which is encoded like a snapshot.
 */
export interface RootFile {
  /** The sizes of the page files, by number. */
  readonly files: ReadonlyMap<number, number>;
  readonly content: Uint8Array;
}

const headBytes = 8;
const entryBytes = 12;

export function rootBytes(files: number, content: readonly Uint8Array[]): number {
  return content.reduce((sum, piece) => sum + piece.length, headBytes + files * entryBytes);
}

export function encodeRoot(files: RootFile["files"], content: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(rootBytes(files.size, content));
  const view = new DataView(bytes.buffer);
  view.setUint32(4, files.size, true);
  let at = headBytes;
  for (const [number, size] of files) {
    view.setUint32(at, number, true);
    view.setBigUint64(at + 4, BigInt(size), true);
    at += entryBytes;
  }
  for (const piece of content) {
    bytes.set(piece, at);
    at += piece.length;
  }
  view.setUint32(0, crc32(bytes.subarray(4)), true);
  return bytes;
}

/** @throws FileDamage */
export function decodeRoot(path: string, bytes: Uint8Array): RootFile {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < headBytes || view.getUint32(0, true) !== crc32(bytes.subarray(4))) {
    throw pathDamage(path, "its checksum does not match");
  }
  const listBytes = headBytes + view.getUint32(4, true) * entryBytes;
  if (listBytes > bytes.length) throw pathDamage(path, "its list of files is cut short");
  const files = new Map<number, number>();
  for (let at = headBytes; at < listBytes; at += entryBytes) {
    files.set(view.getUint32(at, true), Number(view.getBigUint64(at + 4, true)));
  }
  return { files, content: bytes.subarray(listBytes) };
}

/** Presents a root's content, which has been verified, to the code that loads snapshots. */
export function asSnapshot(path: string, lastIncluded: LogId, content: Uint8Array): SnapshotFile {
  return {
    path,
    label: { lastIncluded, bytes: content.length, checksum: new Uint8Array(0) },
    read: async (position, length) => content.subarray(position, position + length),
    async *pieces(pieceBytes) {
      for (let at = 0; at < content.length; at += pieceBytes) {
        yield content.subarray(at, at + pieceBytes);
      }
    },
    close: async () => undefined,
  };
}
