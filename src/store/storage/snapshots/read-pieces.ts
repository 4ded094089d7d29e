import type { FileHandle } from "../file-system.ts";

/**
 * Reads `length` bytes at `position` into a new array. Returns fewer only at the end of the file.
 */
export async function readFully(
  file: FileHandle,
  position: number,
  length: number,
): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  let filled = 0;
  while (filled < length) {
    const count = await file.read(bytes, filled, length - filled, position + filled);
    if (count === 0) return bytes.subarray(0, filled);
    filled += count;
  }
  return bytes;
}

/** Yields the first `bytes` bytes in chunks, stopping early at the end of the file. */
export async function* readPieces(
  file: FileHandle,
  bytes: number,
  pieceBytes: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  const readBytes = pieceBytes * piecesPerRead;
  for (let position = 0; position < bytes;) {
    const read = await readFully(file, position, Math.min(readBytes, bytes - position));
    if (read.length === 0) return;
    position += read.length;
    for (let at = 0; at < read.length; at += pieceBytes) yield read.subarray(at, at + pieceBytes);
  }
}

/** Each read is a round trip to a thread, which costs more than decoding a piece. */
const piecesPerRead = 4;
