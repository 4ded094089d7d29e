import type { Logger } from "../../../base/ports/logger.ts";
import { removeTree } from "../../../store/storage/directory/remove-tree.ts";
import type { FileSystem } from "../../../store/storage/file-system.ts";
import { nodeFileSystem } from "../../../store/storage/node/node-file-system.ts";
import { SCRATCH_NAME } from "../../../store/storage/pages/scratch-pages.ts";

interface LockedDirectory {
  readonly directory?: string | undefined;
  readonly fileSystem?: FileSystem | undefined;
}

/** Removes the scratch pages of a repair that was killed. They never keep a node from starting. */
export async function removeScratch(
  { directory, fileSystem = nodeFileSystem }: LockedDirectory,
  logger: Logger,
): Promise<void> {
  if (directory === undefined) return;
  const path = `${directory}/${SCRATCH_NAME}`;
  await removeTree(fileSystem, path).catch((error: Error) => {
    logger.warn(`cannot remove ${path}, which is no longer needed: ${error.message}`);
  });
}
