import type { FileSystem } from "../file-system.js";

/**
 * Writes a file of `bytes` zeros and syncs it. Synced piece by piece: one sync of a whole segment
 * would hold up the log's own small writes on the same disk for as long as it takes.
 *
 * Answers `false`, with a partial file left behind, when `isCanceled` became true meanwhile.
 */
export async function zeroFill(
  fileSystem: FileSystem,
  path: string,
  bytes: number,
  isCanceled: () => boolean,
): Promise<boolean> {
  const file = await fileSystem.open(path, { access: "create", durable: false });
  try {
    const zeros = new Uint8Array(Math.min(writeBytes, bytes));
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
 * Newer versions of Linux cache a file in units as large as the writes that made it. Each later write of the log
 * goes through all blocks of its unit, which takes 256 steps in a mebibyte.
 */
const writeBytes = 64 * 1024;
