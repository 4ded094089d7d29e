import type { NodeIdentity } from "@d-engine/core";
import {
  type FileSystem,
  nodeFileSystem,
  openDirectoryRepair,
  openFileStorage,
} from "@d-engine/storage";
import { removeTree } from "@d-engine/storage/internal";
import type { ResolvedSettings } from "../options.js";

export interface DirectoryFiles {
  readonly directory: string;
  /** File access that is bound to the directory, if the caller has it. */
  readonly fileSystem: FileSystem | undefined;
}

/**
 * Puts a data directory that has nothing but this identity in the place of the one that is there. Resolves to the
 * path of what that held, which is set aside in it.
 */
export async function replaceDirectory(
  { directory, fileSystem }: DirectoryFiles,
  identity: NodeIdentity,
  settings: Pick<ResolvedSettings, "storage">,
): Promise<string> {
  const bound = fileSystem && { fileSystem };
  const repair = await openDirectoryRepair(directory, bound);
  try {
    const keptIn = await repair.replace(async (prepared) => {
      const createIdentity = (): NodeIdentity => identity;
      const storage = await openFileStorage(prepared, {
        ...settings.storage,
        ...bound,
        createIdentity,
      });
      await storage.close();
    });
    return `${directory}/${keptIn}`;
  } finally {
    await repair.close();
  }
}

/** The same for a directory whose log is empty, of which nothing has to be kept. */
export async function replaceEmptyDirectory(
  ...replacement: Parameters<typeof replaceDirectory>
): Promise<void> {
  const [{ fileSystem = nodeFileSystem }] = replacement;
  await removeTree(fileSystem, await replaceDirectory(...replacement));
}
