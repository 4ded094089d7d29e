import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";

const blockBytes = 512;

/** Returns a folder's disk usage, including preallocated space. */
export async function diskBytes(folder: string): Promise<number> {
  const entries = await unlessGone(readdir(folder, { withFileTypes: true }), []);
  const sizes = entries.map(async (entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return await diskBytes(path);
    return await unlessGone(
      stat(path).then(({ blocks }) => blocks * blockBytes),
      0,
    );
  });
  return (await Promise.all(sizes)).reduce((sum, bytes) => sum + bytes, 0);
}

/** The node may delete files during the scan. */
async function unlessGone<T>(found: Promise<T>, gone: T): Promise<T> {
  try {
    return await found;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return gone;
    throw error;
  }
}
