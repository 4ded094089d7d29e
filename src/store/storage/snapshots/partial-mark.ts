import type { FileHandle, FileSystem } from "../file-system.ts";
import { readSmallFile } from "../small-file.ts";

/**
 * A progress mark, which records how much of a partial snapshot is durable: one line with the
 * length, as sixteen digits, and the SHA-256 of that prefix. The line has a fixed length and fits
 * in a sector, so one durable write replaces it in place. Resuming rehashes the file and compares
 * the hashes, so a mark that is torn or ahead of the content forces a new transfer but never
 * corrupts data.
 */
export interface PartialMark {
  readonly bytes: number;
  readonly checksum: Uint8Array;
}

/** Writes a mark. `file` must be open for durable writes. */
export async function writeMark(file: FileHandle, mark: PartialMark): Promise<void> {
  const line = `${String(mark.bytes).padStart(16, "0")} ${mark.checksum.toHex()}\n`;
  const bytes = new TextEncoder().encode(line);
  await file.write(bytes, 0, bytes.length, 0);
}

/** Returns `undefined` if the mark is missing or torn. */
export async function readMark(
  fileSystem: FileSystem,
  path: string,
): Promise<PartialMark | undefined> {
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  const text = new TextDecoder().decode(await readSmallFile(fileSystem, path, markBytesMax));
  const match = /^(\d{16}) ([0-9a-f]{64})\n$/.exec(text);
  if (match === null) return undefined;
  return { bytes: Number(match[1]), checksum: Uint8Array.fromHex(match[2]!) };
}

/** Longer than any valid mark. */
const markBytesMax = 512;
