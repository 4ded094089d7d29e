import { crc32 } from "node:zlib";
import type { LogId, LogIndex, Term } from "../../../base/ids.ts";
import { readFully } from "../snapshots/read-pieces.ts";
import { naming } from "../storage-errors.ts";
import type { FoundCheckpoint } from "./find-checkpoint.ts";
import type { PageContext } from "./page-context.ts";
import { pagesName } from "./page-names.ts";
import { decodeRoot } from "./root-file.ts";

/**
 * The last page file of a checkpoint ends with a copy of its root (rule: root-copies). The bytes of
 * the root file are followed by a footer of little-endian numbers: the term and the index of the
 * last entry (8 bytes each), the root's length (4), `MAGIC` (4), and the CRC-32 of all this (4).
 *
 * No pointer leads to these bytes, so a release that does not know them ignores them.
 */
export const FOOTER_BYTES = 28;

/** "ROOT" in ASCII. */
const MAGIC = 0x544f_4f52;

export function encodeRootCopy(root: Uint8Array, { term, index }: LogId): Uint8Array {
  const bytes = new Uint8Array(root.length + FOOTER_BYTES);
  bytes.set(root);
  const footer = new DataView(bytes.buffer, root.length);
  footer.setBigUint64(0, BigInt(term), true);
  footer.setBigUint64(8, BigInt(index), true);
  footer.setUint32(16, root.length, true);
  footer.setUint32(20, MAGIC, true);
  footer.setUint32(24, crc32(bytes.subarray(0, -4)), true);
  return bytes;
}

/** Reads the root at the end of a page file. Resolves to `undefined` if there is no intact one. */
export function readRootCopy(
  { directory, fileSystem }: PageContext,
  number: number,
): Promise<FoundCheckpoint | undefined> {
  const path = `${directory}/${pagesName(number)}`;
  return naming("reading", path, async () => {
    const status = await fileSystem.stat(path);
    if (status?.kind !== "file" || status.bytes < FOOTER_BYTES) return undefined;
    const file = await fileSystem.open(path, { access: "read", durable: false });
    try {
      const end = await readFully(file, status.bytes - FOOTER_BYTES, FOOTER_BYTES);
      const footer = new DataView(end.buffer, end.byteOffset);
      const length = footer.getUint32(16, true) + FOOTER_BYTES;
      if (footer.getUint32(20, true) !== MAGIC || length > status.bytes) return undefined;
      const bytes = await readFully(file, status.bytes - length, length);
      if (footer.getUint32(24, true) !== crc32(bytes.subarray(0, -4))) return undefined;
      const root = decodeRoot(path, bytes.subarray(0, -FOOTER_BYTES));
      // A file that was renamed, or cut short after a value that is itself a page file.
      if (root.files.get(number) !== status.bytes) return undefined;
      const term = Number(footer.getBigUint64(0, true)) as Term;
      const index = Number(footer.getBigUint64(8, true)) as LogIndex;
      return { number, lastIncluded: { term, index }, ...root };
    } finally {
      await file.close();
    }
  });
}
