import type { FileSystem } from "../file-system.ts";

interface FillOptions {
  readonly bytes: number;
  readonly batchBytes: number;
  readonly isBackground?: boolean;
}

/**
 * Writes and syncs a file of `bytes` zeros. It syncs in pieces, because one sync of a whole segment
 * would stall the log's small writes on the same disk. `batchBytes` is the expected size of those
 * writes.
 *
 * Returns `false`, leaving a partial file, if `isCanceled` becomes true.
 */
export async function zeroFill(
  fileSystem: FileSystem,
  path: string,
  { bytes, batchBytes, isBackground = false }: FillOptions,
  isCanceled: () => boolean,
): Promise<boolean> {
  const file = await fileSystem.open(path, { access: "create", durable: false, isBackground });
  try {
    const isPaged = batchBytes <= pageBytes && bytes > writeBytes;
    const zeros = new Uint8Array(Math.min(isPaged ? pageBytes : writeBytes, bytes));
    for (let position = 0; position < bytes; position += zeros.length) {
      if (isCanceled()) return false;
      const end = Math.min(position + zeros.length, bytes);
      await file.write(zeros, 0, end - position, position);
      if (end === bytes || end % pieceBytes === 0) await file.sync();
    }
    return true;
  } finally {
    await file.close();
  }
}

const pieceBytes = 1024 * 1024;
/**
 * Size of each zero-fill write. Recent Linux kernels cache a file in units as large as the writes
 * that created it, and every later log write walks all blocks of its unit. With 1 MiB writes, that
 * would be 256 blocks.
 */
const writeBytes = 64 * 1024;
/**
 * Size of each zero-fill write for a log of small batches. The kernel counts a whole unit as written
 * for each of them, which makes an idle node appear to write gigabytes a day.
 */
const pageBytes = 4096;
