import type { SnapshotLabel } from "../../../raft/message.ts";
import type { FileHandle } from "../file-system.ts";
import { Sha256 } from "../sha256.ts";
import { readMark } from "./partial-mark.ts";
import { readPieces } from "./read-pieces.ts";
import { PIECE_BYTES, type SnapshotContext } from "./snapshot-context.ts";
import { markName, partialName } from "./snapshot-name.ts";

/** The open file that a snapshot is received into. */
export interface PartialFile {
  readonly path: string;
  readonly file: FileHandle;
  /** Number of verified bytes already in the file. */
  readonly bytes: number;
  /** The hash of those bytes. */
  readonly hash: Sha256;
  readonly markPath: string;
  /** The file that records transfer progress, opened for durable writes. */
  readonly mark: FileHandle;
}

/** Reopens a snapshot's partial file to resume an earlier transfer, or creates an empty one. */
export async function openPartial(
  context: SnapshotContext,
  label: SnapshotLabel,
): Promise<PartialFile> {
  const { directory, fileSystem } = context;
  const path = `${directory}/${partialName(label)}`;
  const markPath = `${directory}/${markName(label)}`;
  const resumed = await resume(context, label, path, markPath);
  if (resumed !== undefined) {
    const mark = await opening(resumed.file, () =>
      fileSystem.open(markPath, { access: "readWrite", durable: true }),
    );
    return { ...resumed, path, markPath, mark };
  }
  const file = await fileSystem.open(path, { access: "create", durable: false });
  return opening(file, async () => {
    const mark = await fileSystem.open(markPath, { access: "create", durable: true });
    await opening(mark, () => fileSystem.syncDirectory(directory));
    return { path, file, bytes: 0, hash: new Sha256(), markPath, mark };
  });
}

/** Returns `undefined` if there is no verified progress to resume from. */
async function resume(
  context: SnapshotContext,
  label: SnapshotLabel,
  path: string,
  markPath: string,
): Promise<Pick<PartialFile, "file" | "bytes" | "hash"> | undefined> {
  const { fileSystem } = context;
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  const mark = await readMark(fileSystem, markPath);
  if (mark === undefined || mark.bytes > label.bytes) return undefined;
  const file = await fileSystem.open(path, { access: "readWrite", durable: false });
  return opening(file, async () => {
    const hash = new Sha256();
    let bytes = 0;
    for await (const piece of readPieces(file, mark.bytes, PIECE_BYTES)) {
      hash.update(piece);
      bytes += piece.length;
    }
    if (bytes === mark.bytes && Buffer.compare(hash.digest(), mark.checksum) === 0) {
      return { file, bytes, hash };
    }
    await file.close();
    return undefined;
  });
}

/** Runs `task`, and closes `file` if it fails. */
async function opening<T>(file: FileHandle, task: () => Promise<T>): Promise<T> {
  try {
    return await task();
  } catch (error) {
    await file.close().catch(() => undefined);
    throw error;
  }
}
