import type { FileSystem } from "../../../store/storage/file-system.ts";
import { nodeFileSystem } from "../../../store/storage/node/node-file-system.ts";
import { readSmallFile, replaceSmallFile } from "../../../store/storage/small-file.ts";
import { storageError } from "../../../store/storage/storage-errors.ts";
import { randomId } from "./initial-cluster.ts";

/**
 * The file that holds a joining node's instance id, as 32 hex digits. It is written atomically and
 * synced before the first attempt, so a node that crashes between the leader's response and writing
 * `identity.json` restarts as the same instance. Ignored once an identity exists.
 */
export const PENDING_JOIN_NAME = ".pending-join";

/** Returns the instance id of an earlier attempt, or generates and durably stores a new one. */
export async function pendingInstanceId(
  directory: string,
  fileSystem: FileSystem = nodeFileSystem,
): Promise<string> {
  const path = `${directory}/${PENDING_JOIN_NAME}`;
  try {
    const found = await read(path, fileSystem);
    // The last attempt may have crashed after the rename but before the directory sync.
    if (found !== undefined) await fileSystem.syncDirectory(directory);
    return found ?? (await write(directory, fileSystem));
  } catch (cause) {
    throw storageError("writing", path, cause);
  }
}

/** Returns the instance id of an earlier attempt, or `undefined` if there was none. */
export function knownPendingInstance(
  directory: string,
  fileSystem: FileSystem = nodeFileSystem,
): Promise<string | undefined> {
  return read(`${directory}/${PENDING_JOIN_NAME}`, fileSystem);
}

/** Deletes the pending instance id. Call this after the identity is written. */
export async function forgetPendingJoin(
  directory: string,
  fileSystem: FileSystem = nodeFileSystem,
): Promise<void> {
  const path = `${directory}/${PENDING_JOIN_NAME}`;
  if ((await fileSystem.stat(path)) !== undefined) await fileSystem.unlink(path);
}

async function read(path: string, fileSystem: FileSystem): Promise<string | undefined> {
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  const text = new TextDecoder().decode(await readSmallFile(fileSystem, path, digits));
  // A partially written id was never sent to a peer, so it is safe to discard.
  return /^[0-9a-f]{32}$/.test(text) ? text : undefined;
}

async function write(directory: string, fileSystem: FileSystem): Promise<string> {
  const instanceId = randomId();
  const bytes = new TextEncoder().encode(instanceId);
  await replaceSmallFile(fileSystem, directory, PENDING_JOIN_NAME, bytes);
  return instanceId;
}

const digits = 32;
