import type { LogId } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import { SerialQueue } from "../serial-queue.ts";
import { errnoOf, isNoSpace, naming } from "../storage-errors.ts";
import { writeChecksum } from "./checksum-file.ts";
import type { SnapshotContext } from "./snapshot-context.ts";
import { snapshotDiskFull } from "./snapshot-errors.ts";
import { checksumName, snapshotName } from "./snapshot-name.ts";

/**
 * Tracks the complete snapshots in a directory. It publishes new ones, and deletes those beyond the
 * retention count unless they are open. Changes to the directory are serialized.
 */
export class SnapshotCatalog {
  readonly #context: SnapshotContext;
  /** Oldest first. */
  #complete: SnapshotLabel[];
  /** Number of readers per snapshot name. Snapshots that are not open have no entry. */
  readonly #holds = new Map<string, number>();
  readonly #tasks = new SerialQueue();

  constructor(context: SnapshotContext, complete: readonly SnapshotLabel[]) {
    this.#context = context;
    this.#complete = [...complete].sort((a, b) => order(a.lastIncluded, b.lastIncluded));
  }

  get retained(): readonly SnapshotLabel[] {
    return [...this.#complete];
  }

  get newest(): SnapshotLabel | undefined {
    return this.#complete.at(-1);
  }

  find(lastIncluded: LogId): SnapshotLabel | undefined {
    return this.#complete.find((label) => order(label.lastIncluded, lastIncluded) === 0);
  }

  /** Keeps a snapshot on disk until a matching call to `release`. */
  hold({ lastIncluded }: SnapshotLabel): void {
    const name = snapshotName(lastIncluded);
    this.#holds.set(name, (this.#holds.get(name) ?? 0) + 1);
  }

  release({ lastIncluded }: SnapshotLabel): Promise<void> {
    const name = snapshotName(lastIncluded);
    const count = (this.#holds.get(name) ?? 1) - 1;
    if (count > 0) this.#holds.set(name, count);
    else this.#holds.delete(name);
    return this.removeSurplus();
  }

  /**
   * Durably moves the synced file at `path` to its final name. An existing snapshot at the same
   * position is kept even if its bytes differ, because it holds the same state and may be open.
   */
  publish(path: string, label: SnapshotLabel): Promise<SnapshotLabel> {
    return this.#tasks.take(async () => {
      const { directory, fileSystem } = this.#context;
      const { lastIncluded } = label;
      const known = this.find(lastIncluded);
      if (known !== undefined) {
        await removeFile(this.#context, path);
        return known;
      }
      await this.#withSpace(() => writeChecksum(this.#context, lastIncluded, label.checksum));
      const target = `${directory}/${snapshotName(lastIncluded)}`;
      await this.#withSpace(() => fileSystem.rename(path, target));
      await fileSystem.syncDirectory(directory);
      this.#complete.push(label);
      this.#complete.sort((a, b) => order(a.lastIncluded, b.lastIncluded));
      await this.#removeOlderThan(this.#context.snapshotsKept);
      return label;
    });
  }

  /** Deletes snapshots beyond the retention count. */
  removeSurplus(): Promise<void> {
    return this.#tasks.take(async () => {
      await this.#removeOlderThan(this.#context.snapshotsKept);
    });
  }

  /** Deletes the snapshot that the next one would displace, unless it is the only one. */
  removeDisplaced(): Promise<void> {
    return this.#tasks.take(async () => {
      await this.#removeOlderThan(Math.max(1, this.#context.snapshotsKept - 1));
    });
  }

  /** Deletes all snapshots but the newest. */
  async removeOlder(): Promise<void> {
    await this.#tasks.take(() => this.#removeOlderThan(1));
  }

  /** Deletes the snapshots that end at or before `index`. */
  async removeUpTo(index: number): Promise<void> {
    await this.#tasks.take(() => {
      return this.#remove(this.#complete.filter((label) => label.lastIncluded.index <= index));
    });
  }

  /**
   * Runs an operation that needs disk space. If the disk is full, deletes all snapshots but the
   * newest and retries once before rejecting with `DISK_FULL` (rule: disk-full).
   */
  withSpace<T>(operation: () => Promise<T>): Promise<T> {
    return this.#retrying(operation, () => this.#tasks.take(() => this.#removeOlderThan(1)));
  }

  /** Like `withSpace`, for callers that are already inside a serialized task. */
  #withSpace<T>(operation: () => Promise<T>): Promise<T> {
    return this.#retrying(operation, () => this.#removeOlderThan(1));
  }

  async #retrying<T>(operation: () => Promise<T>, freeSpace: () => Promise<number>): Promise<T> {
    try {
      return await operation();
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      if ((await freeSpace()) === 0) throw snapshotDiskFull(this.#context.directory, error);
    }
    try {
      return await operation();
    } catch (error) {
      throw isNoSpace(error) ? snapshotDiskFull(this.#context.directory, error) : error;
    }
  }

  /**
   * Deletes all snapshots except the newest `kept` and any that are open. Returns how many it
   * deleted.
   */
  #removeOlderThan(kept: number): Promise<number> {
    return this.#remove(this.#complete.slice(0, -kept));
  }

  async #remove(labels: readonly SnapshotLabel[]): Promise<number> {
    const removed = labels.filter(
      ({ lastIncluded }) => !this.#holds.has(snapshotName(lastIncluded)),
    );
    this.#complete = this.#complete.filter((label) => !removed.includes(label));
    for (const { lastIncluded } of removed) await removeSnapshot(this.#context, lastIncluded);
    return removed.length;
  }
}

/**
 * Deletes a snapshot. The content is durably deleted first, because a snapshot without a checksum
 * looks damaged, whereas a leftover checksum is harmless.
 */
async function removeSnapshot(context: SnapshotContext, lastIncluded: LogId): Promise<void> {
  const { directory, fileSystem } = context;
  const path = `${directory}/${snapshotName(lastIncluded)}`;
  await removeFile(context, path);
  await naming("syncing", directory, () => fileSystem.syncDirectory(directory));
  await removeFile(context, `${directory}/${checksumName(lastIncluded)}`);
}

/** Removes a file if it exists. */
export async function removeFile({ fileSystem }: SnapshotContext, path: string): Promise<void> {
  await naming("removing", path, async () => {
    try {
      await fileSystem.unlink(path);
    } catch (error) {
      if (errnoOf(error) !== "ENOENT") throw error;
    }
  });
}

/** Orders positions of committed entries, whose terms never decrease as indexes grow. */
function order(a: LogId, b: LogId): number {
  return a.index - b.index || a.term - b.term;
}
