import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { isAbsolute, relative, resolve, sep } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { type Logger, silentLogger } from "../../../base/ports/logger.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { sealedBackup } from "../../../client/remote/admin/backup.ts";
import { originOf } from "../../../store/storage/directory/file-origin.ts";
import { IDENTITY_NAME } from "../../../store/storage/directory/identity-file.ts";
import type { FileSystem } from "../../../store/storage/file-system.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { naming } from "../../../store/storage/storage-errors.ts";
import { BackupKey } from "../../backup/format/backup-key.ts";
import { readSnapshotHead } from "../../backup/format/snapshot-head.ts";
import { parseLocation } from "../../backup/targets/backup-location.ts";
import type { ResolvedBackupSettings } from "../../backup/targets/backup-settings.ts";
import { targetOpener } from "../../backup/targets/open-target.ts";
import { backUpAtExit } from "../../backup/upload/back-up-at-exit.ts";
import type { BackedUpNode } from "../../backup/upload/backed-up-node.ts";
import { BackupScheduler } from "../../backup/upload/backup-scheduler.ts";
import { hasWrites } from "../../backup/upload/has-writes.ts";
import type { KvNode } from "../../node/kv-node/kv-node.ts";
import type { StartedKvNode } from "../started-kv-node.ts";
import type { BackupTap } from "./backup-tap.ts";
import { logReader } from "./read-log.ts";

const pieceBytes = 256 * 1024;
/** The least that a snapshot adds to the key and value of a record. */
const recordOverheadBytes = 12;

/** @throws EngineError `INVALID_REQUEST` if the backups would be inside the data directory */
export function checkBackupsApart(backupTo: string, dataDir: string): void {
  const location = parseLocation(backupTo, "backupTo");
  if (location.kind !== "directory") return;
  const path = relative(resolve(dataDir), location.path);
  if (isAbsolute(path) || path.split(sep)[0] === "..") return;
  throw new EngineError(
    "INVALID_REQUEST",
    `backupTo (${location.path}) is inside the data directory; choose a directory that would survive its loss`,
  );
}

/** Resolves to `BackedUpNode.place`. */
export async function placeOf(directory = "", fileSystem?: FileSystem): Promise<string> {
  const path = `${directory}/${IDENTITY_NAME}`;
  const status = await naming("reading", path, async () => await fileSystem?.stat(path));
  return createHash("sha256")
    .update(JSON.stringify(originOf(status)))
    .digest("hex")
    .slice(0, 8);
}

interface BackupSurroundings extends Pick<BackedUpNode, "place"> {
  readonly dataDir: string | undefined;
  /** See `BackupSchedulerSetup.isHeld`. */
  readonly isHeld: boolean;
}

/** Takes backups whenever the node leads, until it stops. `tap` must be the node's `LogTap`. */
export function startBackups(
  { node, instances, logger }: Pick<StartedKvNode, "node" | "instances" | "logger">,
  settings: ResolvedBackupSettings,
  tap: BackupTap,
  { place, dataDir, isHeld }: BackupSurroundings,
): BackupScheduler {
  const { driver } = node;
  if (!new BackupKey(settings.backupKey).isSet && process.env.D_ENGINE__BACKUP__KEY) {
    // With its own `backupLogger`, this warning cannot suppress the one for a failed backup.
    backupLogger(logger).warn(
      "backups are not encrypted: D_ENGINE__BACKUP__KEY is set, but an embedded engine does not " +
        "read it; pass its value as backupKey",
    );
  }
  const spareBytes = () => driver.transferSpace.spareBytes;
  const dataDisk = dataDir === undefined ? undefined : { path: dataDir, spareBytes };
  const readLog = logReader(driver, backupLogger(logger));
  const location = { machine: hostname(), directory: dataDir ?? "" };
  const scheduler = new BackupScheduler({
    node: { ...backedUpNode(node, instances, tap), place, readLog, location },
    isHeld,
    settings,
    openTarget: targetOpener(settings, { logger: backupLogger(logger), dataDisk }),
    clock: nodeClock,
    logger: backupLogger(logger),
    warnAtStop: (message) => backupLogger(logger).warn(message),
  });
  tap.attach({
    backups: scheduler,
    snapshotBytes: () => driver.savedBytes,
    logBytes: () => driver.logBytes,
  });
  node.backUp = (isFull, signal) => scheduler.backUp(isFull, signal);
  node.backupReport = () => {
    const report = scheduler.report();
    // Anyone may ask for the status, and the reason names the bucket or directory.
    if (!node.store.auth.enabled) return report;
    const { failure, conflict } = report;
    const message = driver.leads
      ? "another store backs up to the same target; the node's log has the details"
      : "this member's target lacks the leader's backups; the node's log has the details";
    return {
      ...report,
      failure: failure && "the node's log has the reason",
      ...(conflict && { conflict: { ...conflict, message } }),
    };
  };
  driver.ticks.subscribe(
    () => scheduler.tick(),
    () => scheduler.dueMs,
  );
  void driver.closed.then(backUpAtExit(scheduler, driver.options.closeTimeoutMs));
  return scheduler;
}

/** Returns `logger`. Without one, the first problem becomes a process warning, so that it is seen. */
export function backupLogger(logger: Logger | undefined): Logger {
  if (logger !== undefined && logger !== silentLogger) return logger;
  let hasWarned = false;
  const warn = (message: string): void => {
    if (!hasWarned) process.emitWarning(`d-engine: ${message}`, { code: "D_ENGINE_BACKUP" });
    hasWarned = true;
  };
  const info = (): void => {
    hasWarned = false;
  };
  return { info, warn, error: warn };
}

function backedUpNode(
  node: KvNode,
  instances: StartedKvNode["instances"],
  tap: BackupTap,
): Omit<BackedUpNode, "place" | "readLog" | "location"> {
  const { driver, store } = node;
  const { clusterId, instanceId, origin } = driver.identity;
  const author = authorOf(instanceId);
  return {
    clusterId,
    author,
    origin,
    authors: () => {
      const recorded = driver.configuration.members.flatMap(
        ({ id }) => instances.instanceOf(id) ?? [],
      );
      return [author, ...recorded.map(authorOf)];
    },
    leads: () => driver.serving && driver.leads,
    isAlone: () => driver.isOnlyMember,
    opening: () => tap.opening,
    hasWrites: (after, upTo) => hasWrites(store, after, upTo),
    isDamaged: () => driver.damage !== undefined,
    bytes: () => store.bytes + store.keys * recordOverheadBytes,
    recoveredIndex: node.status().lastLogIndex,
    async catchUp(signal) {
      const level = driver.options.allowClientOverride ? "linearizable" : undefined;
      await node.read([], { ...(level && { consistency: level }), signal });
      // A node that serves only eventual reads has not waited for the entries of earlier terms.
      while (driver.serving && driver.leads && tap.opening.term !== driver.term)
        await sleep(nodeClock, 10, { signal });
      return { revision: store.revision, authRevision: store.auth.revision };
    },
    async withSnapshot(signal, use) {
      signal.throwIfAborted();
      const frozen = driver.freezeSnapshot();
      try {
        const { meta, revision } = await readSnapshotHead(frozen.pieces(pieceBytes));
        const pieces = sealedBackup(untilAborted(frozen.pieces(pieceBytes), signal));
        const { createdAtMs, lastIncluded } = meta;
        return await use({ pieces, index: lastIncluded.index, revision, createdAtMs });
      } finally {
        frozen.release();
      }
    },
    lastApplied: () => store.lastApplied,
    logBytesAfter: (index) => driver.logBytesAfter(index as LogIndex),
  };
}

/** An instance id can serve as a member's credential, so names hold only a short hash of it. */
function authorOf(instanceId: string): string {
  return createHash("sha256").update(instanceId).digest("hex").slice(0, 8);
}

async function* untilAborted(pieces: AsyncIterable<Uint8Array>, signal: AbortSignal) {
  for await (const piece of pieces) {
    signal.throwIfAborted();
    yield piece;
  }
}
