import type { LocalSystem } from "@d-engine/storage";
import {
  type DirectoryRef,
  errnoOf,
  LOCK_NAME,
  PinnedDirectory,
  PinnedStore,
  storageError,
} from "@d-engine/storage/internal";
import { type GuestLink, guestLink } from "./guest-link.js";

/** A shared data directory as one process knows it, through all changes of the host. */
export interface GuestDirectory {
  readonly ref: DirectoryRef;
  readonly lockDirectory: string;
  /** Files and sockets, bound to this directory. */
  readonly system: LocalSystem;
  /** Reaches only hosts of this directory and this store. */
  readonly link: GuestLink;
  /** Remembers the store that is in the directory now, unless one is known already. */
  pinStore(): void;
  /** Throws `DATA_DIR_LOST` if the directory or the store has been deleted, moved or replaced. */
  assertUnchanged(): void;
  close(): void;
}

/** `path` is absolute. Resolves to `undefined` if nothing is there. */
export async function openGuestDirectory(path: string): Promise<GuestDirectory | undefined> {
  let directory: PinnedDirectory;
  try {
    directory = await PinnedDirectory.open(path);
  } catch (error) {
    // The engine that tries to create it says what is wrong with such a path.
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
      // Throws once the directory is closed, when its descriptor may be another's.
      directory.resolve(lockDirectory);
      assertUnchanged();
    }),
    pinStore: () => {
      store ??= new PinnedStore(directory);
    },
    assertUnchanged,
    close: () => {
      store?.close();
      store = undefined;
      directory.close();
    },
  };
}
