import { open, stat } from "node:fs/promises";

/** bbolt's magic number, which follows the 16-byte header of the first page. */
const magic = 0xed0cdaed;
const magicAt = 16;

/** Whether `path` is a file that begins like a database of etcd. It may still be damaged. */
export async function isEtcdFile(path: string): Promise<boolean> {
  // Opening a pipe would block. The caller reports a path that cannot be read.
  const found = await stat(path).catch(() => undefined);
  const file = found?.isFile() ? await open(path).catch(() => undefined) : undefined;
  if (file === undefined) return false;
  try {
    const { buffer } = await file.read(Buffer.alloc(4), 0, 4, magicAt);
    return buffer.readUInt32LE() === magic;
  } finally {
    await file.close();
  }
}
