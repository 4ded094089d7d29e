import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { files } from "../../../platform/threads/files.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { fillDataDirectory } from "../../../store/storage/node/open-file-storage.ts";
import { SCRATCH_NAME } from "../../../store/storage/pages/scratch-pages.ts";
import { naming } from "../../../store/storage/storage-errors.ts";
import type { FileStorageTuning } from "../../../store/storage/storage-options.ts";
import { withScratchPages } from "../../backup/format/load-backup.ts";
import { type CheckedLatest, checkLatest } from "../../backup/restore/check-latest.ts";
import { type LatestOptions, loadLatest } from "../../backup/restore/load-latest.ts";
import { identityOf, makeRestored, type RestoreDirectoryOptions } from "./restore-directory.ts";
import {
  type OnRestoreProgress,
  RESTORE_STEPS,
  reportedAsWritten,
  reportingTarget,
} from "./restore-progress.ts";

type ReportedOptions = LatestOptions & { readonly report?: OnRestoreProgress | undefined };

export interface RestoredLatest {
  readonly identity: NodeIdentity;
  /** The path or URL of the full backup. */
  readonly backup: string;
  /** How many pieces were applied after it. */
  readonly pieces: number;
  /** The original store's revision and time at the restored point. */
  readonly revision: number;
  readonly atMs: number;
  readonly droppedKeys: number;
}

/** Like `restoreDirectory`, for the latest state in a target. Rejects like `loadLatest` too. */
export async function restoreLatestInto(
  member: Omit<RestoreDirectoryOptions, "file">,
  options: ReportedOptions,
): Promise<RestoredLatest & { readonly dataDir: string }> {
  const dataDir = resolve(member.dataDir);
  // Bad members and an occupied directory are refused before anything is downloaded.
  identityOf(member, "");
  let restored: RestoredLatest | undefined;
  await fillDataDirectory(dataDir, async (made) => {
    restored = await restoreLatest(made, member, options);
  });
  return { ...restored!, dataDir };
}

/** Creates a data directory at the new path `dataDir`. Rejects like `loadLatest`. */
export function restoreLatest(
  dataDir: string,
  member: Omit<RestoreDirectoryOptions, "file" | "dataDir">,
  options: ReportedOptions,
  tuning: FileStorageTuning = {},
): Promise<RestoredLatest> {
  return withScratchPages(`${dataDir}/${SCRATCH_NAME}`, async (scratch) => {
    const { report } = options;
    let isLoaded = false;
    const target = reportingTarget(options.target, (progress) => isLoaded || report?.(progress));
    const { backup, state, origin } = await loadLatest({ ...options, target }, scratch);
    isLoaded = true;
    const identity = identityOf(member, state.checksum, origin);
    const snapshot = () =>
      reportedAsWritten(state.snapshot(identity.bootstrap), backup.bytes, report);
    const droppedKeys = await makeRestored(dataDir, identity, snapshot, tuning);
    const { pieces, revision, atMs } = state;
    return {
      identity,
      backup: options.target.describe(backup.name),
      pieces,
      revision,
      atMs,
      droppedKeys,
    };
  });
}

/** Like `checkLatest`. Pages that do not fit in memory go to the system's temporary directory. */
export async function checkRestorable(options: ReportedOptions): Promise<CheckedLatest> {
  const { report } = options;
  let isLoaded = false;
  const target = reportingTarget(options.target, (progress) => isLoaded || report?.(progress));
  const onBytes = (done: number): void => {
    isLoaded = true;
    report?.({ step: RESTORE_STEPS.check, done });
  };
  const folder = await naming("creating a folder in", tmpdir(), () =>
    mkdtemp(join(tmpdir(), "d-engine-check-")),
  );
  try {
    return await withScratchPages(join(folder, SCRATCH_NAME), (scratch) =>
      checkLatest({ ...options, target }, scratch, onBytes),
    );
  } finally {
    await files.rm(folder, { recursive: true, force: true });
  }
}
