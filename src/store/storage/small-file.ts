import type { FileSystem } from "./file-system.ts";

/**
 * Helpers for small files that are replaced atomically, such as an identity or a checksum. They
 * throw raw file system errors, and the caller adds context.
 */

/**
 * Durably replaces `directory/name`: writes `name.tmp`, syncs it, renames it and syncs the
 * directory. A crash at any point leaves either the old or the new content. If `content` is a
 * function, it is called with the path of the new, empty file.
 */
export async function replaceSmallFile(
  fileSystem: FileSystem,
  directory: string,
  name: string,
  content: Uint8Array | ((path: string) => Promise<Uint8Array>),
): Promise<void> {
  const path = `${directory}/${name}`;
  const temporary = `${path}.tmp`;
  const file = await fileSystem.open(temporary, { access: "create", durable: false });
  try {
    const bytes = typeof content === "function" ? await content(temporary) : content;
    await file.write(bytes, 0, bytes.length, 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await fileSystem.rename(temporary, path);
  await fileSystem.syncDirectory(directory);
}

/** Reads the first `bytesMax` bytes of a file. */
export async function readSmallFile(
  fileSystem: FileSystem,
  path: string,
  bytesMax: number,
): Promise<Uint8Array> {
  const bytes = new Uint8Array(bytesMax);
  const file = await fileSystem.open(path, { access: "read", durable: false });
  try {
    const count = await file.read(bytes, 0, bytes.length, 0);
    return bytes.subarray(0, count);
  } finally {
    await file.close();
  }
}
