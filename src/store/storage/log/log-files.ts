import { expectingKind, pathDamage } from "../directory/file-kinds.ts";
import { dataCorruption, errnoOf, naming } from "../storage-errors.ts";
import type { LogContext } from "./log-context.ts";
import { parseSegmentName, segmentName, spareName } from "./segment-name.ts";
import { isUsableSize } from "./segment-sizes.ts";
import type { Spare } from "./spare-segments.ts";

/** The files found in a log directory at startup. */
export interface LogFiles {
  /** Ordinals of the segments in ascending order, without gaps. */
  readonly segments: readonly number[];
  /** Purged files that can be reused, oldest first. */
  readonly spares: readonly Spare[];
}

/**
 * Scans a log directory and removes files left by an interrupted segment preparation. Throws if
 * there is a gap in the segments.
 */
export async function findLogFiles(
  context: LogContext,
  onNotice: (notice: string) => void,
): Promise<LogFiles> {
  const { directory, fileSystem } = context;
  const names = await listLog(context);
  const segments: number[] = [];
  const spares: number[] = [];
  for (const name of names) {
    const parsed = parseSegmentName(name);
    if (parsed.kind === "segment") segments.push(parsed.ordinal);
    else if (parsed.kind === "spare") spares.push(parsed.ordinal);
    else if (parsed.kind === "temporary") await remove(context, name);
    else onNotice(`${directory}/${name} is not part of the log; ignored`);
  }
  checkContiguous(directory, segments);
  const usable = await usableSpares(context, spares);
  // The process that renamed these files may have been killed before syncing the directory, and we
  // are about to write entries to them.
  await naming("syncing", directory, () => fileSystem.syncDirectory(directory));
  return { segments, spares: usable };
}

/** Returns the sorted names in a log directory. Throws `DATA_CORRUPTION` if it is missing. */
export function listLog({ directory, fileSystem }: LogContext): Promise<readonly string[]> {
  return naming("reading", directory, async () => {
    try {
      const list = () => fileSystem.readdir(directory);
      return [...(await expectingKind(fileSystem, directory, "directory", list))].sort();
    } catch (error) {
      throw errnoOf(error) === "ENOENT" ? pathDamage(directory, "it is missing") : error;
    }
  });
}

function checkContiguous(directory: string, segments: readonly number[]): void {
  for (let i = 1; i < segments.length; i++) {
    const expected = segments[i - 1]! + 1;
    if (segments[i] === expected) continue;
    throw dataCorruption(
      `${directory}/${segmentName(expected)}`,
      0,
      `the file is missing, though segment ${segments[i]} exists`,
    );
  }
}

/**
 * Deletes spare segment files that have the wrong size or exceed `spareSegmentsMax`, left by a run
 * with other settings.
 */
async function usableSpares(
  context: LogContext,
  spares: readonly number[],
): Promise<readonly Spare[]> {
  const usable: Spare[] = [];
  for (const ordinal of spares) {
    const name = spareName(ordinal);
    const path = `${context.directory}/${name}`;
    const status = await naming("reading", path, () => context.fileSystem.stat(path));
    const bytes = status?.bytes ?? 0;
    const fits = isUsableSize(context, bytes);
    if (fits && usable.length < context.spareSegmentsMax) usable.push({ ordinal, bytes });
    else await remove(context, name);
  }
  return usable;
}

async function remove(context: LogContext, name: string): Promise<void> {
  const path = `${context.directory}/${name}`;
  const { fileSystem } = context;
  await naming("removing", path, () =>
    expectingKind(fileSystem, path, "file", () => fileSystem.unlink(path)),
  );
}
