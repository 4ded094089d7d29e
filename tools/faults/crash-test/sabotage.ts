import { type FileHandle, open, readdir } from "node:fs/promises";
import { join } from "node:path";

const sectorBytes = 512;

/**
 * Zeroes the last `bytes` written to the log, like a disk that lies about syncing, and returns the
 * location. This shows that the crash test can detect lost writes.
 */
export async function forgetLogTail(dataDir: string, bytes: number): Promise<string> {
  for (const path of (await logFiles(dataDir)).reverse()) {
    const file = await open(path, "r+");
    try {
      const end = await writtenEnd(file);
      if (end <= sectorBytes) continue; // preallocated, but not written yet
      const from = Math.max(sectorBytes, end - bytes);
      await file.write(Buffer.alloc(end - from), 0, end - from, from);
      await file.sync();
      return `${path}, ${from} to ${end}`;
    } finally {
      await file.close();
    }
  }
  throw new Error(`no log was found in ${dataDir}`);
}

/** Returns the paths of the log segments, oldest first. */
async function logFiles(dataDir: string): Promise<string[]> {
  const names = await readdir(dataDir, { recursive: true });
  return names
    .filter((name) => /\d{16}\.log$/.test(name))
    .map((name) => join(dataDir, name))
    .sort();
}

/** Returns the end offset of the last nonzero sector. */
async function writtenEnd(file: FileHandle): Promise<number> {
  const { size } = await file.stat();
  const chunk = Buffer.alloc(1024 * 1024);
  const zeros = Buffer.alloc(sectorBytes);
  for (
    let start = size - (size % chunk.length || chunk.length);
    start >= 0;
    start -= chunk.length
  ) {
    const { bytesRead } = await file.read(chunk, 0, chunk.length, start);
    for (let at = bytesRead - sectorBytes; at >= 0; at -= sectorBytes) {
      if (chunk.compare(zeros, 0, sectorBytes, at, at + sectorBytes) !== 0) {
        return start + at + sectorBytes;
      }
    }
  }
  return 0;
}
