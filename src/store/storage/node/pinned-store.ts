import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { EXCHANGE_NAME } from "../directory/exchange.ts";
import { IDENTITY_NAME } from "../directory/identity-file.ts";
import { errnoOf, isMissing, isResourceShortage, storageError } from "../storage-errors.ts";
import type { FileLink } from "./file-link.ts";
import { lostError, type PinnedDirectory } from "./pinned-directory.ts";

interface OpenIdentity {
  /** `undefined` where an open file could not be replaced. */
  readonly fd: number | undefined;
  readonly link: FileLink;
  /** `undefined` while another program, such as a virus scanner, keeps the file from being read. */
  ids: StoreIds | undefined;
}

interface StoreIds {
  readonly clusterId: unknown;
  readonly instanceId: unknown;
  readonly format: number;
}

/**
 * The store in a pinned directory, identified by its identity file. The directory's inode is not
 * enough, because `rm -r data/*` followed by a restore or a fresh start puts a different store in
 * the same directory.
 */
export class PinnedStore {
  readonly #directory: PinnedDirectory;
  readonly #path: string;
  #identity: OpenIdentity;

  /** Throws `DATA_DIR_LOST` if the directory holds no store. */
  constructor(directory: PinnedDirectory) {
    this.#directory = directory;
    this.#path = `${directory.path}/${IDENTITY_NAME}`;
    this.#identity = this.#open();
  }

  /** Throws `DATA_DIR_LOST` if the store or its directory has been deleted, moved or replaced. */
  assertUnchanged(): void {
    this.#directory.assertInPlace();
    const before = this.#identity;
    if (before.link.checkQuickly() === undefined) {
      before.ids ??= this.#readIdsLate();
      return;
    }
    // A cluster member with outdated data replaces its files but remains a member, so the store is
    // not lost.
    if (existsSync(this.#directory.resolve(`${this.#directory.path}/${EXCHANGE_NAME}`))) return;
    const now = this.#reopen();
    if (now.ids === undefined) {
      closeIdentity(now);
      throw storageError("reading", this.#path, { code: "EBUSY" });
    }
    const isSuccessor =
      before.ids !== undefined &&
      now.ids.clusterId === before.ids.clusterId &&
      // The same instance gets a new identity file when its format is raised.
      (now.ids.instanceId !== before.ids.instanceId || now.ids.format > before.ids.format);
    closeIdentity(isSuccessor ? before : now);
    if (!isSuccessor) throw this.#lost();
    this.#identity = now;
  }

  close(): void {
    closeIdentity(this.#identity);
  }

  /** Returns the IDs only if they come from the pinned file. */
  #readIdsLate(): StoreIds | undefined {
    const again = this.#open();
    closeIdentity(again);
    return this.#identity.link.checkQuickly() === undefined ? again.ids : undefined;
  }

  /**
   * The old identity file is definitely gone, so an unreadable store counts as a different store.
   */
  #reopen(): OpenIdentity {
    try {
      return this.#open();
    } catch (error) {
      throw isResourceShortage(error) ? error : this.#lost();
    }
  }

  #open(): OpenIdentity {
    let fd: number | undefined;
    try {
      const path = this.#directory.resolve(this.#path);
      fd = thisPlatform().pinsByDescriptor ? openSync(path, "r") : undefined;
      return { fd, link: this.#directory.linkOf(fd, this.#path), ids: readIds(fd ?? path) };
    } catch (error) {
      if (fd !== undefined) closeSync(fd);
      if (!isMissing(error)) throw storageError("reading", this.#path, error);
      this.#directory.assertInPlace();
      throw this.#lost();
    }
  }

  #lost(): Error {
    return lostError(this.#path, { kind: "deleted" });
  }
}

function closeIdentity({ fd }: OpenIdentity): void {
  if (fd !== undefined) closeSync(fd);
}

/**
 * Reads the IDs of an identity file, unless it is busy. Tolerates a damaged file, because startup reports
 * the damage.
 */
function readIds(file: number | string): StoreIds | undefined {
  let text: string;
  try {
    text = thisPlatform().whenFreeSync(() => readFileSync(file, "utf8"));
  } catch (error) {
    if (errnoOf(error) === "EBUSY") return undefined;
    throw error;
  }
  const field = (name: string) => new RegExp(`"${name}":\\s*"(\\w*)"`).exec(text)?.[1];
  const format = Number(/"format":\s*(\d+)/.exec(text)?.[1]);
  return { clusterId: field("clusterId"), instanceId: field("instanceId"), format };
}
