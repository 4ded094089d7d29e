import type { Logger } from "@d-engine/core";
import { type FileSystem, nodeFileSystem } from "@d-engine/storage";
import { removeTree, SCRATCH_NAME } from "@d-engine/storage/internal";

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
