import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { IDENTITY_NAME } from "../../../store/storage/directory/identity-file.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { fillEmptyDataDirectory } from "../../../store/storage/node/open-file-storage.ts";
import type { OwnedDirectory } from "../../../store/storage/node/owned-directory.ts";
import { naming } from "../../../store/storage/storage-errors.ts";
import { NoBackupError, pointText } from "../../backup/catalog/choose-backup.ts";
import { BackupKey } from "../../backup/format/backup-key.ts";
import { parseLocation } from "../../backup/targets/backup-location.ts";
import type { ResolvedBackupSettings } from "../../backup/targets/backup-settings.ts";
import { targetOpener } from "../../backup/targets/open-target.ts";
import type { ResolvedSettings } from "../settings/options.ts";
import { restoreLatest } from "./restore-latest.ts";
import { loggedProgress } from "./restore-progress.ts";

/**
 * Fills a directory without data from the latest backup, if the target has one. It holds the
 * directory's lock meanwhile, so of several processes only one restores, and none starts empty.
 * Resolves to false if the directory had data.
 *
 * @throws EngineError `DATA_DIR_LOCKED`, and any error of the target or the backups
 */
export async function restoreIfEmpty(
  { path, fileSystem }: OwnedDirectory,
  { nodeId, address, storage, initialCluster = { [nodeId]: address }, join }: ResolvedSettings,
  backups: ResolvedBackupSettings,
  { logger, signal }: RestoreSurroundings,
): Promise<boolean> {
  if (join !== undefined || Object.keys(initialCluster).length > 1) {
    throw new EngineError(
      "INVALID_REQUEST",
      "restoreIfEmpty is only for a single node, because an empty member gets its data from the " +
        "other members; remove it",
    );
  }
  const identityPath = `${path}/${IDENTITY_NAME}`;
  if ((await naming("reading", path, () => fileSystem.stat(identityPath))) !== undefined)
    return false;
  const options = restoreOptions(backups, { logger, signal });
  const member = { nodeId, initialCluster };
  try {
    return await fillEmptyDataDirectory(path, fileSystem, async (made) => {
      const restored = await restoreLatest(made, member, options, storage);
      logger.info(`restored ${restored.backup}, up to ${pointText(restored)}`);
    });
  } catch (error) {
    if (!(error instanceof NoBackupError)) throw explained(error, `${path} is empty`);
    await checkReachable(backups.backupTo);
    logger.info(`starting empty, because ${options.target.describe("")} has no backup`);
    return true;
  }
}

export interface RestoreSurroundings {
  readonly logger: Logger;
  readonly signal: AbortSignal | undefined;
}

export function restoreOptions(
  backups: ResolvedBackupSettings,
  { logger, signal }: RestoreSurroundings,
) {
  const open = targetOpener(backups, { logger, clock: nodeClock });
  return {
    target: open(signal ?? new AbortController().signal),
    key: new BackupKey(backups.backupKey),
    needsEncrypted: true,
    clock: nodeClock,
    report: loggedProgress(logger, nodeClock),
    warn: (message: string) => logger.warn(message),
  };
}

/** A target that has yet to be created has no backup, but a missing parent suggests a missing mount. */
async function checkReachable(backupTo: string): Promise<void> {
  const location = parseLocation(backupTo, "backupTo");
  if (location.kind !== "directory") return;
  const parent = dirname(location.path);
  await stat(parent).catch((cause: NodeJS.ErrnoException) => {
    const message = `restoreIfEmpty cannot look for backups, because reading ${parent} failed: ${cause.code}; mount or create it`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  });
}

/** `reason` says why a restore was needed. */
export function explained(error: unknown, reason: string): unknown {
  if (!(error instanceof EngineError) || error.code === "DATA_DIR_LOCKED") return error;
  const command = / --(?!.*"d-engine )/s.test(error.message)
    ? ` (with "d-engine snapshot restore")`
    : "";
  const message = `${reason}, and restoreIfEmpty failed: ${error.message}${command}`;
  return new EngineError(error.code, message, { cause: error, outcome: "rejected" });
}
