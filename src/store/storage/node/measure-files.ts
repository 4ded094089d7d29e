import { files } from "../../../platform/threads/files.ts";
import { DATA_FOLDERS, LOG_NAME } from "../directory/data-directory.ts";
import { parseSegmentName } from "../log/segment-name.ts";
import { isMissing, naming } from "../storage-errors.ts";

/** The disk space that a data directory takes, by the kind of file. */
export interface FileBytes {
  readonly logBytes: number;
  /** Page files and snapshots. */
  readonly snapshotBytes: number;
  readonly spareBytes: number;
  readonly otherBytes: number;
}

type Kind = keyof FileBytes;

/** Bounds the work for a directory in which someone keeps other files. */
const entriesMax = 20_000;

/**
 * Measures a data directory as `du` does, without locking it. The folders with data count even if
 * they are symbolic links.
 *
 * @throws EngineError `STORAGE_PERMISSION_DENIED` or `STORAGE_IO_ERROR`
 */
export function measureFiles(directory: string): Promise<FileBytes> {
  return naming("measuring", directory, async () => {
    const bytes = { logBytes: 0, snapshotBytes: 0, spareBytes: 0, otherBytes: 0 };
    // The list grows while it is read. The final dot resolves a link to the directory itself.
    const paths = [["."]];
    for (const path of paths) {
      const file = [directory, ...path].join("/");
      const status = await files.lstat(file).catch(unlessGone);
      if (status === undefined) continue;
      bytes[status.isFile() ? kindOf(path) : "otherBytes"] += diskBytesOf(status);
      const isOurs = path.length === 2 && DATA_FOLDERS.includes(path[1] ?? "");
      if (!status.isDirectory() && !isOurs) continue;
      const names = (await files.readdir(file).catch(unlessGone)) ?? [];
      for (const name of names.slice(0, entriesMax - paths.length)) paths.push([...path, name]);
    }
    return bytes;
  });
}

/** Some file systems report no blocks at all. */
function diskBytesOf({ blocks, size }: { readonly blocks: number; readonly size: number }): number {
  return blocks > 0 ? blocks * 512 : size;
}

function kindOf([, folder, name]: readonly string[]): Kind {
  if (name === undefined) return "otherBytes";
  if (folder !== LOG_NAME) return DATA_FOLDERS.includes(folder!) ? "snapshotBytes" : "otherBytes";
  const { kind } = parseSegmentName(name);
  if (kind === "foreign") return "otherBytes";
  return kind === "spare" ? "spareBytes" : "logBytes";
}

/** The engine removes files while they are measured, and `lost+found` belongs to root. */
function unlessGone(error: NodeJS.ErrnoException): undefined {
  if (isMissing(error) || error.path?.endsWith("/lost+found")) return undefined;
  throw error;
}
