import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { removeTree } from "../../../store/storage/directory/remove-tree.ts";
import type { FileSystem } from "../../../store/storage/file-system.ts";
import { nodeFileSystem } from "../../../store/storage/node/node-file-system.ts";
import {
  openDirectoryRepair,
  openFileStorage,
} from "../../../store/storage/node/open-file-storage.ts";
import type { DirectoryRepair } from "../../../store/storage/repair/directory-repair.ts";
import type { ResolvedSettings } from "../settings/options.ts";

export interface DirectoryFiles {
  readonly directory: string;
  /** A file system bound to the directory, if the caller has one. */
  readonly fileSystem: FileSystem | undefined;
  /** Whether the new directory is for checkpoints. */
  readonly usesPages: boolean | undefined;
}

/**
 * Replaces a data directory with an empty one that has the given identity. The old contents move to
 * a subdirectory, whose path is returned.
 */
export async function replaceDirectory(
  files: DirectoryFiles,
  identity: NodeIdentity,
  settings: Pick<ResolvedSettings, "storage">,
): Promise<string> {
  const { directory, fileSystem } = files;
  const repair = await openDirectoryRepair(directory, fileSystem && { fileSystem });
  try {
    return await replaceLocked(repair, files, identity, settings);
  } finally {
    await repair.close();
  }
}

/** Like `replaceDirectory`, for a caller that has locked the directory with `repair`. */
export async function replaceLocked(
  repair: DirectoryRepair,
  { directory, fileSystem, usesPages }: DirectoryFiles,
  identity: NodeIdentity,
  settings: Pick<ResolvedSettings, "storage">,
): Promise<string> {
  const bound = fileSystem && { fileSystem };
  const keptIn = await repair.replace(async (prepared) => {
    const createIdentity = (): NodeIdentity => identity;
    const storage = await openFileStorage(prepared, {
      ...settings.storage,
      ...bound,
      createIdentity,
      usesPages,
    });
    await storage.close();
  });
  return `${directory}/${keptIn}`;
}

/** Like `replaceDirectory`, but deletes the old contents. For a directory with an empty log. */
export async function replaceEmptyDirectory(
  ...replacement: Parameters<typeof replaceDirectory>
): Promise<void> {
  const [{ fileSystem = nodeFileSystem }] = replacement;
  await removeTree(fileSystem, await replaceDirectory(...replacement));
}
