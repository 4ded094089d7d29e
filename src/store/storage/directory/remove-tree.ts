import type { FileSystem } from "../file-system.ts";

/** Removes a directory and its contents, if it exists. */
export async function removeTree(fileSystem: FileSystem, directory: string): Promise<void> {
  if ((await fileSystem.stat(directory)) === undefined) return;
  for (const name of await fileSystem.readdir(directory)) {
    const path = `${directory}/${name}`;
    const status = await fileSystem.stat(path);
    if (status?.kind === "directory") await removeTree(fileSystem, path);
    else await fileSystem.unlink(path);
  }
  await fileSystem.rmdir(directory);
}
