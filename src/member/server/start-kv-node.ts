import { existsSync } from "node:fs";
import { EngineError } from "../../base/errors.ts";
import { silentLogger } from "../../base/ports/logger.ts";
import type { NodeIdentity, RecoveryProgress } from "../../raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import { LOCK_NAME } from "../../store/storage/directory/data-directory.ts";
import { IDENTITY_NAME } from "../../store/storage/directory/identity-file.ts";
import { LogCounters } from "../../store/storage/log/log-counters.ts";
import { MemoryStorage } from "../../store/storage/memory/memory-storage.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { nodeFileStorage } from "../../store/storage/node/open-file-storage.ts";
import { OwnedDirectory } from "../../store/storage/node/owned-directory.ts";
import { naming } from "../../store/storage/storage-errors.ts";
import { raiseCommand } from "../backup/restore/restored-revision.ts";
import { checkBucketName } from "../backup/targets/check-bucket-name.ts";
import { targetOpener } from "../backup/targets/open-target.ts";
import { KvNode } from "../node/kv-node/kv-node.ts";
import { kvStamps } from "../node/kv-node/kv-stamps.ts";
import { FullDiskHandover } from "../node/members/full-disk-handover.ts";
import { QuotaSync } from "../node/members/quota-sync.ts";
import { Attempts } from "./auth/attempts.ts";
import { BackupTap } from "./backups/backup-tap.ts";
import { openCurrentStore } from "./backups/restore-if-behind.ts";
import { restoreIfEmpty } from "./backups/restore-if-empty.ts";
import { backupLogger, checkBackupsApart, placeOf, startBackups } from "./backups/start-backups.ts";
import { forgetPendingJoin, pendingInstanceId } from "./bootstrap/pending-join.ts";
import { settingsThatDisagree } from "./bootstrap/stored-identity.ts";
import { DiskSpace } from "./disk-space.ts";
import {
  checkDefaultAddress,
  checkListening,
  isUnjoined,
  type StoredMember,
} from "./join/directory-fit.ts";
import { checkMemberJoin } from "./join/join-target.ts";
import { holdsData, replaceUnusedStore } from "./join/replace-unused-store.ts";
import { returnWithNewDirectory } from "./join/return-to-cluster.ts";
import { refuseOldProcesses } from "./local/old-processes.ts";
import { aloneMarkerPath, markWhileAlone } from "./local/standby/alone-marker.ts";
import { renewalPath } from "./local/standby/renewal-file.ts";
import { RenewalReader } from "./local/standby/renewal-reader.ts";
import { StartupMarker } from "./local/startup-marker.ts";
import { damageReporter } from "./observability/damage-reporter.ts";
import { joinTransport } from "./security/outbound.ts";
import type { ResolvedSettings } from "./settings/options.ts";
import { settingAdvice } from "./settings/setting-conflicts.ts";
import type { StartSurroundings } from "./settings/start-hooks.ts";
import {
  defaultCacheBytes,
  diskQuota,
  memoryQuota,
  pageSizes,
  spaceForWrites,
} from "./settings/store-quota.ts";
import { keepingStoredFiles } from "./settings/stored-files.ts";
import { StoreSpace } from "./space/store-space.ts";
import { givenAddresses, type StartNodeSetup, startNode } from "./start-node.ts";
import type { StartedKvNode } from "./started-kv-node.ts";
import { nodePorts, requestMemoryBytes } from "./wire/node-ports.ts";

/**
 * Starts a key-value node on a data directory, creating the directory if needed.
 *
 * @throws EngineError `DATA_DIR_LOCKED`, `DATA_CORRUPTION`, `VERSION_MISMATCH`, `DISK_FULL`,
 *   `STORAGE_PERMISSION_DENIED`, `STORAGE_IO_ERROR`, or `INVALID_REQUEST` for a bad directory
 */
export async function startKvNode(
  dataDir: string,
  settings: ResolvedSettings,
  hooks: StartSurroundings = {},
): Promise<StartedKvNode> {
  if (typeof dataDir !== "string" || dataDir === "") {
    throw new EngineError("INVALID_REQUEST", "dataDir must be the path of a directory");
  }
  if (settings.backups !== undefined) checkBackupsApart(settings.backups.backupTo, dataDir);
  if (hooks.listening === "default") checkDefaultAddress(settings);
  hooks.signal?.throwIfAborted();
  const directory = new OwnedDirectory(dataDir, hooks.claim, hooks.logger);
  const { path, fileSystem } = directory;
  await naming("creating", path, () => fileSystem.mkdir(path));
  // Pin the directory: startup may close and reopen the storage, and must find the same one.
  const unpin = await naming("opening", path, () => directory.pin());
  try {
    const isTemporary = hooks.claim?.onYield !== undefined;
    // An old process that has come later must not keep the others from taking over.
    if (isTemporary || !hooks.claim?.needsStore) {
      const lockDirectory = `${path}/${LOCK_NAME}`;
      await naming("locking", path, () =>
        refuseOldProcesses(path, lockDirectory, directory.system),
      );
    }
    // Every guest of a shared directory gets this far. Stop before the code of a node is loaded.
    await naming("locking", path, () => directory.refuseIfHeld());
    const effective = isTemporary ? await keepingStoredFiles(settings, directory) : settings;
    const { backups } = settings;
    if (backups !== undefined && !hooks.claim?.needsStore) {
      const open = targetOpener(backups, { logger: silentLogger, clock: nodeClock });
      await checkBucketName(backups.backupTo, open, () => existsSync(`${path}/${IDENTITY_NAME}`));
    }
    const started = await openOrRestore(directory, effective, hooks);
    void started.node.driver.closed.then(unpin);
    return started;
  } catch (error) {
    unpin();
    throw error;
  }
}

async function openOrRestore(
  directory: OwnedDirectory,
  settings: ResolvedSettings,
  hooks: StartSurroundings,
): Promise<StartedKvNode> {
  const [{ backups }, { claim, signal }] = [settings, hooks];
  const open = (holdsBackups: boolean) =>
    openOrRejoin(directory, settings, { ...hooks, holdsBackups });
  const isInUse = claim?.needsStore === true;
  if (!backups?.restoreIfEmpty || (isInUse && !claim.isStarting)) return await open(false);
  const given = { signal, logger: backupLogger(hooks.logger) };
  if (!isInUse && (await restoreIfEmpty(directory, settings, backups, given)))
    return await open(false);
  return await openCurrentStore({
    ...given,
    directory,
    settings,
    backups,
    isInUse,
    holdsData,
    open,
  });
}

async function openOrRejoin(
  directory: OwnedDirectory,
  settings: ResolvedSettings,
  hooks: StartSurroundings,
): Promise<StartedKvNode> {
  const started = await openAsConfigured(directory, settings, hooks);
  const { node, founding, search, security } = started;
  const { members } = node.driver.configuration;
  // Also contact any new addresses from the settings. The known addresses are checked below.
  void search?.greetNew(members);
  const isEmpty = node.status().lastLogIndex === 0;
  const objection = isEmpty
    ? founding?.abandoned
    : await founding?.objection(members).catch(async (error: unknown) => {
        await node.driver.close();
        throw error;
      });
  if (!objection) return started;
  const addresses = givenAddresses(settings);
  const rejoinSetup = { ...joinTransport(security), settings, hooks, members, addresses };
  await node.driver.close();
  const files = { directory: directory.path, fileSystem: directory.fileSystem, usesPages: true };
  await returnWithNewDirectory(files, node.identity, objection, rejoinSetup);
  return await openKvNode(directory, settings, hooks);
}

/** Opens the node, unless the directory cannot be what the settings say (rule: settings-fit). */
async function openAsConfigured(
  directory: OwnedDirectory,
  settings: ResolvedSettings,
  hooks: StartSurroundings,
): Promise<StartedKvNode> {
  const started = await openKvNode(directory, settings, hooks);
  if (hooks.claim?.onYield !== undefined) return started;
  const { node, security, logger } = started;
  const stored = { ...storedMemberOf(node), path: directory.path };
  let isUsed: boolean;
  try {
    checkListening(stored, settings, hooks.listening ?? "configured");
    if (!isUnjoined(stored, settings)) {
      if (settings.join !== undefined) await checkMemberJoin(stored, settings, security);
      for (const line of settingsThatDisagree(settings, node.identity)) logger.warn(line);
      return started;
    }
    isUsed = hooks.claim?.needsStore === true || holdsData(node.store);
  } catch (error) {
    await node.driver.close();
    throw error;
  }
  await node.driver.close();
  if (await replaceUnusedStore(directory, { ...stored, isUsed }, settings, hooks)) {
    return await openAsConfigured(directory, settings, hooks);
  }
  logger.warn(`${directory.path} stays a cluster of one node until other nodes join it`);
  return await openKvNode(
    directory,
    { ...settings, join: undefined, initialCluster: undefined },
    hooks,
  );
}

function storedMemberOf({ identity, driver }: KvNode): Omit<StoredMember, "path"> {
  return {
    identity,
    members: driver.recordedMembers,
    hasChanged: driver.configuration.logId.index > 0,
  };
}

async function openKvNode(
  owned: OwnedDirectory,
  settings: ResolvedSettings,
  hooks: StartSurroundings,
): Promise<StartedKvNode> {
  const { path: directory, fileSystem } = owned;
  const storage = nodeFileStorage(directory, { ...settings.storage, clock: nodeClock, fileSystem });
  const joinInstanceId = (): Promise<string> => pendingInstanceId(directory, fileSystem);
  // Only a node without peers can promise that cluster time stands still while it starts.
  const isAlone = [hooks.reachedAt, settings.initialCluster, settings.join].every(
    (one) => one === undefined,
  );
  const marker = isAlone
    ? new StartupMarker(owned.resolve(`${directory}/${LOCK_NAME}`))
    : undefined;
  const onProgress = (progress: RecoveryProgress): void => {
    marker?.advance();
    hooks.onProgress?.(progress);
  };
  const diskSpace = new DiskSpace(owned.realPath, nodeClock.nowMs);
  const files = {
    storage,
    joinInstanceId,
    directory,
    fileSystem,
    diskSpace,
    realPath: owned.realPath,
    usesPages: true,
    damageReporter: damageReporter(owned, hooks.logger),
  };
  const onNode = (node: KvNode): void =>
    honorRenewalFiles(node, owned, hooks.reachedAt !== undefined);
  const started = await assembleKvNode(files, settings, { ...hooks, onProgress }, onNode);
  marker?.remove();
  if (started.node.identity.joinedAt > 0) await forgetPendingJoin(directory, fileSystem);
  return { ...started, diskSpace, logCounters: storage.logCounters, directory: owned };
}

function honorRenewalFiles(node: KvNode, directory: OwnedDirectory, listens: boolean): void {
  const lockDirectory = `${directory.path}/${LOCK_NAME}`;
  markWhileAlone(node, listens, () => directory.resolve(aloneMarkerPath(lockDirectory)));
  const reader = new RenewalReader({
    pathOf: (id) => directory.resolve(renewalPath(lockDirectory, id)),
    clock: nodeClock,
    exists: (id) => node.store.grantedLease(id) !== undefined,
  });
  node.standbyChecks.push((lease) => reader.isRenewed(lease));
  void node.driver.closed.then(() => reader.close());
}

/** Starts a key-value node that keeps its log and snapshots in memory, and has no directory. */
export async function startMemoryNode(
  settings: ResolvedSettings,
  hooks: StartSurroundings,
): Promise<StartedKvNode> {
  const storage = new MemoryStorage(nodeClock, { snapshotsKept: 1 });
  const diskSpace = new DiskSpace(undefined, nodeClock.nowMs);
  // Skipped time is kept per clock, so each node in memory needs its own.
  const clock: typeof nodeClock = Object.create(nodeClock);
  const started = await assembleKvNode({ storage, diskSpace, clock }, settings, hooks);
  return { ...started, diskSpace, logCounters: new LogCounters() };
}

type NodeFiles = Pick<StartedKvNode, "diskSpace"> & { readonly realPath?: string } & Pick<
    StartNodeSetup<unknown>,
    | "storage"
    | "joinInstanceId"
    | "directory"
    | "fileSystem"
    | "clock"
    | "usesPages"
    | "damageReporter"
  >;

async function assembleKvNode(
  { diskSpace, realPath, ...files }: NodeFiles,
  settings: ResolvedSettings,
  hooks: StartSurroundings,
  /** Called before the node can expire a lease. */
  onNode?: (node: KvNode) => void,
): Promise<Omit<StartedKvNode, "diskSpace" | "logCounters">> {
  const logger = hooks.logger ?? silentLogger;
  for (const line of settingAdvice(settings.limits, settings.ports)) logger.warn(line);
  const room =
    realPath === undefined
      ? memoryQuota(settings.room)
      : diskQuota(settings.room, diskSpace, hooks.quotaBytes);
  const cacheBytes = settings.driver.unset?.includes("cacheBytes")
    ? defaultCacheBytes()
    : settings.room.cacheBytes;
  const sizes = pageSizes({ ...settings.room, cacheBytes }, room);
  const store = new KvStateMachine({ ...settings.limits, room }, sizes);
  store.appliesInParts = true;
  const stamps = kvStamps(store);
  const isAuthEnabled = (): boolean => store.auth.enabled;
  const backupSettings = hooks.claim?.onYield === undefined ? settings.backups : undefined;
  const logTap = backupSettings && new BackupTap(store, diskSpace, backupSettings.backupLagMs > 0);
  const openingCommand = ({ origin }: NodeIdentity) =>
    raiseCommand(store.revision, origin, nodeClock.wallMs());
  const machine = { stateMachine: store, stamps, room: room.own, isAuthEnabled, openingCommand };
  const started = await startNode({ ...hooks, ...machine, ...files, logTap, settings });
  const { driver, peers, security, instances, founding, search } = started;
  const { features, diagnostics, lease } = started;
  const node = new KvNode(driver, store, features, settings.watch, peers.admission.guard);
  onNode?.(node);
  node.space = new StoreSpace(node, diskSpace, realPath);
  node.integrity = started.integrity;
  node.refusals = () => peers.refusals;
  node.shareLimits(started.limits);
  syncQuota({ node, peers, logger }, settings.storage.segmentBytes);
  const nowMs = (): number => nodeClock.nowMs();
  const ports = nodePorts(settings.ports, logger, nowMs, {
    onRefused: (refused) => diagnostics.connectionRefused(refused),
    requestMemoryBytesMax: requestMemoryBytes(
      settings.ports.requestBytesMax,
      settings.driver.pendingProposalBytesMax,
    ),
  });
  const attempts = new Attempts(nowMs);
  const running = { node, lease, attempts, peers, security, instances, founding, search };
  // A store that may be replaced or refused must not appear among the cluster's backups.
  const backups =
    logTap &&
    !isUnjoined(storedMemberOf(node), settings) &&
    startBackups({ ...running, logger }, backupSettings, logTap, {
      place: () => placeOf(files.directory, files.fileSystem),
      dataDir: realPath,
      isHeld: hooks.holdsBackups === true,
    });
  return { ...running, profileOf: started.profileOf, ports, logger, ...(backups && { backups }) };
}

function syncQuota(
  { node, peers, logger }: Pick<StartedKvNode, "node" | "peers" | "logger">,
  segmentBytes: number,
): void {
  const { driver, store } = node;
  const keeper = new QuotaSync({
    self: driver.identity.nodeId,
    store,
    configuration: () => driver.status().configuration,
    announced: (id) => peers.admission.roomOf(id),
    clock: nodeClock,
    logger,
  });
  driver.ticks.subscribe(() => keeper.tick());
  const disk = store.limits.room?.disk;
  if (disk === undefined) return;
  const handover = new FullDiskHandover({ driver, clock: nodeClock, logger });
  driver.ticks.subscribe(() => disk.isFull || handover.reset());
  disk.user = {
    pendingBytes: () => spaceForWrites(driver.metrics().pendingProposalBytes, segmentBytes),
    storedBytes: () => store.paged.counts.liveBytes,
    mustRefuse: () => handover.mustRefuse(),
  };
}
