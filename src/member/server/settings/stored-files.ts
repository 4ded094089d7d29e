import { problemOf } from "../../../base/settings/setting-rule.ts";
import { LOG_NAME } from "../../../store/storage/directory/data-directory.ts";
import { parseSegmentName } from "../../../store/storage/log/segment-name.ts";
import { isGrowingSize } from "../../../store/storage/log/segment-sizes.ts";
import type { OwnedDirectory } from "../../../store/storage/node/owned-directory.ts";
import { naming } from "../../../store/storage/storage-errors.ts";
import { STORAGE_BOUNDS } from "../../../store/storage/storage-options.ts";
import type { ResolvedSettings } from "./options.ts";

/**
 * Adjusts the settings of a CLI command that opens another program's data directory, so that the
 * command keeps the owner's snapshots, spare segments and segment size.
 */
export async function keepingStoredFiles(
  settings: ResolvedSettings,
  directory: OwnedDirectory,
): Promise<ResolvedSettings> {
  const storage = {
    ...settings.storage,
    segmentBytes: (await newestSegmentBytes(directory)) ?? settings.storage.segmentBytes,
    snapshotsKept: 1_000,
    spareSegmentsMax: 1_024,
  };
  return { ...settings, storage };
}

/**
 * Returns `undefined` if the segments have not reached their maximum size, or if the log is missing
 * or damaged, which startup then reports.
 */
async function newestSegmentBytes({
  path,
  fileSystem,
}: OwnedDirectory): Promise<number | undefined> {
  const log = `${path}/${LOG_NAME}`;
  return await naming("reading", log, async () => {
    if ((await fileSystem.stat(log))?.kind !== "directory") return undefined;
    const names = await fileSystem.readdir(log);
    const newest = names
      .filter((name) => parseSegmentName(name).kind === "segment")
      .sort()
      .at(-1);
    const bytes =
      newest === undefined ? undefined : (await fileSystem.stat(`${log}/${newest}`))?.bytes;
    if (bytes === undefined || isGrowingSize(bytes)) return undefined;
    return problemOf(STORAGE_BOUNDS.segmentBytes, bytes) === undefined ? bytes : undefined;
  });
}
