import type { LogId } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import { expectingKind, refuseWrongKind } from "../directory/file-kinds.ts";
import { naming } from "../storage-errors.ts";
import { readChecksum } from "./checksum-file.ts";
import { removeFile } from "./snapshot-catalog.ts";
import type { SnapshotContext } from "./snapshot-context.ts";
import { snapshotCorruption } from "./snapshot-errors.ts";
import {
  checksumName,
  markName,
  parseSnapshotName,
  partialName,
  snapshotName,
} from "./snapshot-name.ts";

/** The snapshots found in a directory at startup. */
export interface FoundSnapshots {
  /** In no particular order. */
  readonly complete: readonly SnapshotLabel[];
  /** The partially received snapshot, if it is still useful. */
  readonly partial: SnapshotLabel | undefined;
}

/**
 * Scans the directory and removes half-written files left by a crash. Contents are not read; each
 * reader verifies them. Throws `DATA_CORRUPTION` if a snapshot's checksum is missing or unreadable.
 * Unrelated files are left alone.
 */
export async function findSnapshots(
  context: SnapshotContext,
  onNotice: (notice: string) => void,
): Promise<FoundSnapshots> {
  const { directory, fileSystem } = context;
  const names = await naming("reading", directory, () => fileSystem.readdir(directory));
  const present = new Set(names);
  const complete: LogId[] = [];
  const partials: SnapshotLabel[] = [];
  const leftovers: string[] = [];
  for (const name of [...names].sort()) {
    const parsed = parseSnapshotName(name);
    switch (parsed.kind) {
      case "snapshot":
        complete.push(parsed.lastIncluded);
        break;
      case "checksum":
        if (!present.has(snapshotName(parsed.lastIncluded))) leftovers.push(name);
        break;
      case "partial":
        partials.push(parsed.label);
        break;
      case "mark":
        if (!present.has(partialName(parsed.label))) leftovers.push(name);
        break;
      case "temporary":
        leftovers.push(name);
        break;
      case "foreign":
        onNotice(`${directory}/${name} is not a snapshot; ignored`);
    }
  }
  const labels: SnapshotLabel[] = [];
  for (const lastIncluded of complete) labels.push(await labelOf(context, lastIncluded, present));
  const newest = Math.max(0, ...complete.map(({ index }) => index));
  const partial = partials.find(({ lastIncluded }) => lastIncluded.index > newest);
  for (const other of partials) {
    if (other !== partial) leftovers.push(partialName(other), markName(other));
  }
  for (const name of leftovers) {
    const path = `${directory}/${name}`;
    await expectingKind(fileSystem, path, "file", () => removeFile(context, path));
  }
  // The process that renamed these files may have been killed before syncing the directory, and log
  // purges may now depend on them.
  await naming("syncing", directory, () => fileSystem.syncDirectory(directory));
  return { complete: labels, partial };
}

/** Builds a snapshot's label from only its checksum file and size. Throws `DATA_CORRUPTION`. */
export async function labelOf(
  context: SnapshotContext,
  lastIncluded: LogId,
  present: ReadonlySet<string>,
): Promise<SnapshotLabel> {
  const { directory, fileSystem } = context;
  const path = `${directory}/${snapshotName(lastIncluded)}`;
  const checksumFile = checksumName(lastIncluded);
  if (!present.has(checksumFile)) {
    throw snapshotCorruption(path, `its checksum ${checksumFile} is missing`);
  }
  return naming("reading", path, async () => {
    const checksum = await expectingKind(fileSystem, `${directory}/${checksumFile}`, "file", () =>
      readChecksum(context, lastIncluded),
    );
    const status = await fileSystem.stat(path);
    refuseWrongKind(path, status, "file");
    return { lastIncluded, checksum, bytes: status?.bytes ?? 0 };
  });
}

/** Refuses to initialize a data directory that has snapshots but has lost its identity. */
export async function refuseOrphans({ directory, fileSystem }: SnapshotContext): Promise<void> {
  const status = await naming("reading", directory, () => fileSystem.stat(directory));
  if (status === undefined) return;
  const names = await naming("reading", directory, () => fileSystem.readdir(directory));
  const orphan = names.find((name) => parseSnapshotName(name).kind === "snapshot");
  if (orphan === undefined) return;
  const what = "it belongs to a node, but the directory's identity is lost";
  throw snapshotCorruption(`${directory}/${orphan}`, what);
}
