import type { LogId } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type {
  SnapshotFile,
  SnapshotStore,
  SnapshotWriter,
} from "../../../raft/ports/snapshot-store.ts";
import { SnapshotDecoder } from "../../../wire/codec/snapshot-decoder.ts";
import { expectingKind } from "../directory/file-kinds.ts";
import { Sha256 } from "../sha256.ts";
import { naming } from "../storage-errors.ts";
import { FileSnapshot } from "./file-snapshot.ts";
import { FileSnapshotWriter, type WriterTarget } from "./file-snapshot-writer.ts";
import { findSnapshots } from "./find-snapshots.ts";
import { openPartial } from "./partial-file.ts";
import { sameLabel } from "./same-label.ts";
import { removeFile, SnapshotCatalog } from "./snapshot-catalog.ts";
import { PIECE_BYTES, type SnapshotContext } from "./snapshot-context.ts";
import { notRetained, snapshotCorruption, storeClosed } from "./snapshot-errors.ts";
import { markName, partialName, snapshotName, temporaryName } from "./snapshot-name.ts";

/**
 * Stores snapshots as files in their own directory. See `snapshot-name.ts` for file names and crash
 * behavior. Open it with `openSnapshotStore`.
 */
export class FileSnapshotStore implements SnapshotStore {
  readonly #context: SnapshotContext;
  readonly #catalog: SnapshotCatalog;
  readonly #writers = new Set<FileSnapshotWriter>();
  readonly #files = new Set<FileSnapshot>();
  /** The partially received snapshot on disk (at most one), and its current writer. */
  #partial: SnapshotLabel | undefined;
  #receiver: FileSnapshotWriter | undefined;
  #receiving: Promise<unknown> = Promise.resolve();
  #attempts = 0;
  #closing: Promise<void> | undefined;

  constructor(
    context: SnapshotContext,
    catalog: SnapshotCatalog,
    partial: SnapshotLabel | undefined,
  ) {
    this.#context = context;
    this.#catalog = catalog;
    this.#partial = partial;
  }

  /** @internal */
  get newHash(): SnapshotStore["newHash"] {
    return () => new Sha256();
  }

  get newest(): SnapshotLabel | undefined {
    return this.#catalog.newest;
  }

  get retained(): readonly SnapshotLabel[] {
    return this.#catalog.retained;
  }

  async create(lastIncluded: LogId): Promise<SnapshotWriter> {
    this.#checkOpen();
    const { directory, fileSystem } = this.#context;
    const path = `${directory}/${temporaryName(lastIncluded, ++this.#attempts)}`;
    const file = await naming("writing", path, () =>
      this.#catalog.withSpace(() => fileSystem.open(path, { access: "create", durable: false })),
    );
    const received = undefined;
    return this.#writer({ path, file, lastIncluded, bytes: 0, hash: new Sha256(), received });
  }

  async removeDisplaced(): Promise<void> {
    this.#checkOpen();
    await this.#catalog.removeDisplaced();
  }

  /** @internal */
  async removeOlder(): Promise<void> {
    this.#checkOpen();
    await this.#catalog.removeOlder();
  }

  /** @internal */
  async removeUpTo(index: number): Promise<void> {
    this.#checkOpen();
    await this.#catalog.removeUpTo(index);
  }

  receive(label: SnapshotLabel): Promise<SnapshotWriter> {
    const result = this.#receiving.then(() => this.#receive(label));
    this.#receiving = result.catch(() => undefined);
    return result;
  }

  async open(lastIncluded: LogId): Promise<SnapshotFile> {
    this.#checkOpen();
    const { directory, fileSystem } = this.#context;
    const label = this.#catalog.find(lastIncluded);
    if (label === undefined) throw notRetained(lastIncluded, directory);
    const path = `${directory}/${snapshotName(lastIncluded)}`;
    this.#catalog.hold(label);
    try {
      const file = await naming("reading", path, () =>
        fileSystem.open(path, { access: "read", durable: false }),
      );
      const onClose = (): Promise<void> => {
        this.#files.delete(snapshot);
        return this.#catalog.release(label);
      };
      const snapshot = new FileSnapshot({ label, path, file, onClose });
      this.#files.add(snapshot);
      return snapshot;
    } catch (error) {
      await this.#catalog.release(label);
      throw error;
    }
  }

  /**
   * Checks a complete snapshot against its checksum and its file name. Rejects with
   * `DATA_CORRUPTION`. The name matters because the log may be reset to the position that it
   * encodes before the content is loaded.
   */
  async verify(lastIncluded: LogId): Promise<void> {
    const snapshot = await this.open(lastIncluded);
    try {
      let claimed: LogId | undefined;
      for await (const piece of snapshot.pieces(PIECE_BYTES)) {
        claimed ??= positionIn(piece.subarray(0, metaBytesMax)) ?? lastIncluded;
      }
      const { index, term } = claimed ?? lastIncluded;
      if (index === lastIncluded.index && term === lastIncluded.term) return;
      const path = `${this.#context.directory}/${snapshotName(lastIncluded)}`;
      throw snapshotCorruption(
        path,
        `it ends with entry ${index} of term ${term}, which does not match its name`,
      );
    } finally {
      await snapshot.close();
    }
  }

  /**
   * Stops all writers, keeps any partially received snapshot, and closes open files. Idempotent.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#receiving;
    for (const writer of this.#writers) await writer.suspend();
    for (const file of this.#files) await file.close();
  }

  async #receive(label: SnapshotLabel): Promise<SnapshotWriter> {
    this.#checkOpen();
    await this.#endReceiver(label);
    await this.#dropOther(label);
    const { path, file, bytes, hash, markPath, mark } = await naming(
      "writing",
      `${this.#context.directory}/${partialName(label)}`,
      () => this.#catalog.withSpace(() => openPartial(this.#context, label)),
    );
    this.#partial = label;
    const received = { label, markPath, mark };
    const { lastIncluded } = label;
    const writer = this.#writer({ path, file, lastIncluded, bytes, hash, received });
    this.#receiver = writer;
    return writer;
  }

  /**
   * Only one snapshot can be received at a time. Suspends the previous receiver, or aborts it if it
   * was receiving a different snapshot.
   */
  async #endReceiver(label: SnapshotLabel): Promise<void> {
    const receiver = this.#receiver;
    if (receiver === undefined || this.#partial === undefined) return;
    if (sameLabel(this.#partial, label)) await receiver.suspend();
    else await receiver.abort();
  }

  async #dropOther(label: SnapshotLabel): Promise<void> {
    const partial = this.#partial;
    if (partial === undefined || sameLabel(partial, label)) return;
    await removeFile(this.#context, `${this.#context.directory}/${partialName(partial)}`);
    await removeFile(this.#context, `${this.#context.directory}/${markName(partial)}`);
    this.#partial = undefined;
  }

  #writer(target: Omit<WriterTarget, "onEnd">): FileSnapshotWriter {
    const onEnd = (isKept: boolean): void => {
      this.#writers.delete(writer);
      if (this.#receiver !== writer) return;
      this.#receiver = undefined;
      if (!isKept) this.#partial = undefined;
    };
    const writer = new FileSnapshotWriter(this.#context, this.#catalog, { ...target, onEnd });
    this.#writers.add(writer);
    return writer;
  }

  #checkOpen(): void {
    if (this.#closing !== undefined) throw storeClosed();
  }
}

/**
 * Returns the position of the last entry that a snapshot claims to hold. Unreadable content is
 * reported later, when it is loaded.
 */
function positionIn(firstBytes: Uint8Array): LogId | undefined {
  const decoder = new SnapshotDecoder();
  try {
    decoder.push(firstBytes);
  } catch {
    // The metadata comes first, so it may have been decoded before the error.
  }
  return decoder.meta?.lastIncluded;
}

const metaBytesMax = 512;

/** Opens the snapshots in `context.directory`, creating the directory if needed. */
export async function openSnapshotStore(
  context: SnapshotContext,
  onNotice: (notice: string) => void,
): Promise<FileSnapshotStore> {
  const { directory, fileSystem } = context;
  await naming("creating", directory, () =>
    expectingKind(fileSystem, directory, "directory", () => fileSystem.mkdir(directory)),
  );
  const found = await findSnapshots(context, onNotice);
  const catalog = new SnapshotCatalog(context, found.complete);
  await catalog.removeSurplus();
  return new FileSnapshotStore(context, catalog, found.partial);
}
