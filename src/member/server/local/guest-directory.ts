import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { LOCK_NAME } from "../../../store/storage/directory/data-directory.ts";
import { readIdentity } from "../../../store/storage/directory/identity-file.ts";
import type { LocalSystem } from "../../../store/storage/node/local-system.ts";
import { nodeFileSystem } from "../../../store/storage/node/node-file-system.ts";
import {
  type DirectoryRef,
  PinnedDirectory,
} from "../../../store/storage/node/pinned-directory.ts";
import { PinnedStore } from "../../../store/storage/node/pinned-store.ts";
import { errnoOf, storageError } from "../../../store/storage/storage-errors.ts";
import { type GuestLink, guestLink } from "./guest-link.ts";

/** One process's handle on a shared data directory. It stays valid across host changes. */
export interface GuestDirectory {
  readonly ref: DirectoryRef;
  readonly lockDirectory: string;
  /** File and socket operations bound to this directory. */
  readonly system: LocalSystem;
  /** Connects only to a host process that serves this directory and this store. */
  readonly link: GuestLink;
  /**
   * Records the identity of the store currently in the directory, unless one is already recorded.
   */
  pinStore(): void;
  /** Reads the identity of the store, or returns `undefined` if there is none yet. */
  identity(): Promise<NodeIdentity | undefined>;
  /** Throws `DATA_DIR_LOST` if the directory or the store has been deleted, moved or replaced. */
  assertUnchanged(): void;
  close(): void;
}

/** Opens the directory at the absolute `path`. Resolves to `undefined` if it does not exist. */
export async function openGuestDirectory(path: string): Promise<GuestDirectory | undefined> {
  let directory: PinnedDirectory;
  try {
    directory = await PinnedDirectory.open(path);
  } catch (error) {
    // The engine reports these errors when it tries to create the directory.
    if (["ENOENT", "ENOTDIR", "ELOOP", "ENAMETOOLONG"].includes(errnoOf(error) ?? ""))
      return undefined;
    throw storageError("opening", path, error);
  }
  let store: PinnedStore | undefined;
  const lockDirectory = `${path}/${LOCK_NAME}`;
  const assertUnchanged = (): void =>
    store === undefined ? directory.assertInPlace() : store.assertUnchanged();
  return {
    ref: { realPath: directory.realPath, id: directory.id },
    lockDirectory,
    system: directory.system,
    link: guestLink(directory.resolve(lockDirectory), () => {
      // Throws once the directory is closed, since its descriptor may have been reused.
      directory.resolve(lockDirectory);
      assertUnchanged();
    }),
    pinStore: () => {
      store ??= new PinnedStore(directory);
    },
    identity: () => readIdentity(nodeFileSystem, path),
    assertUnchanged,
    close: () => {
      store?.close();
      store = undefined;
      directory.close();
    },
  };
}
