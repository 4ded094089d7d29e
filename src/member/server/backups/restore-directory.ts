import { basename, resolve } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import {
  type BatchId,
  type LogId,
  type LogIndex,
  type NodeId,
  nodeId,
  type Term,
} from "../../../base/ids.ts";
import { isAnything, isOptions, isText } from "../../../client/api/arguments/checks.ts";
import { declareCall } from "../../../client/api/arguments/declare-call.ts";
import type {
  NodeIdentity,
  OpenedStorage,
  StoreOrigin,
} from "../../../raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import {
  KvBackupTransform,
  type KvBackupTransformOptions,
} from "../../../store/kv/snapshot/restore-backup.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import {
  fillDataDirectory,
  nodeFileStorage,
} from "../../../store/storage/node/open-file-storage.ts";
import type { FileStorageTuning } from "../../../store/storage/storage-options.ts";
import {
  type BackupSource,
  backupPieces,
  encryptedSource,
  isSecrets,
  type ReadBackupOptions,
  unchangedSnapshot,
  verifyPlainBackup,
  verifySource,
} from "../../backup/format/backup-file.ts";
import { parseName } from "../../backup/format/backup-name.ts";
import { readSnapshotHead } from "../../backup/format/snapshot-head.ts";
import { restoredPieces } from "../../backup/restore/restore-backup.ts";
import { provisionalRevision, restoredRevision } from "../../backup/restore/restored-revision.ts";
import { storeAsCheckpoint } from "../../node/driver/checkpoints/store-as-checkpoint.ts";
import { levelRecords } from "../../node/members/system-records.ts";
import { SystemStateMachine } from "../../node/members/system-state-machine.ts";
import {
  bootstrapIdentity,
  type InitialCluster,
  parseInitialCluster,
} from "../bootstrap/initial-cluster.ts";
import { ownNodeId } from "../bootstrap/own-member.ts";
import { DiskSpace } from "../disk-space.ts";
import { diskQuota, pageSizes, QUOTA_DEFAULTS } from "../settings/store-quota.ts";
import {
  counting,
  type OnRestoreProgress,
  RESTORE_STEPS,
  reportedAsWritten,
} from "./restore-progress.ts";

/** Options for `restoreDirectory`. */
export interface RestoreDirectoryOptions extends ReadBackupOptions {
  /** The path of the backup file. */
  readonly file: string;
  /** The directory to create. It may already exist, even as a mount point, if it holds no data. */
  readonly dataDir: string;
  /**
   * The id of the member that will use the directory. `"auto"` selects the member whose address
   * starts with this machine's host name or one of its IP addresses.
   * @defaultValue `"auto"` if `initialCluster` is a pattern, else 1
   */
  readonly nodeId?: number | "auto" | undefined;
  /**
   * All members of the new cluster, in any form that the `initialCluster` setting accepts. Must be
   * the same for every member.
   * @defaultValue a single node
   */
  readonly initialCluster?: InitialCluster | string | undefined;
  /** Distinguishes clusters restored from the same backup. Must be the same for every member. */
  readonly clusterToken?: string | undefined;
}

const checkRestoreDirectory = declareCall("restoreDirectory", {
  file: isText,
  dataDir: isText,
  options: isOptions<RestoreDirectoryOptions>({
    file: isText,
    dataDir: isText,
    nodeId: isAnything,
    initialCluster: isAnything,
    clusterToken: isText,
    backupKey: isSecrets,
  }),
});

/** The result of `restoreDirectory`. */
export interface RestoredDirectory {
  readonly identity: NodeIdentity;
  /** The SHA-256 of the snapshot in the backup, as 64 hex digits. */
  readonly checksum: string;
  /** The absolute path of the data directory. */
  readonly dataDir: string;
  /** The number of keys that were not restored because they are attached to a lease. */
  readonly droppedKeys?: number;
}

/**
 * Atomically creates the data directory for one member of a new cluster from a backup. The new
 * cluster's members and size may differ from the original's. Restore every member with the same
 * backup, `initialCluster` and token, so that they derive the same cluster id.
 *
 * @throws EngineError `DATA_CORRUPTION` if the backup is damaged, `INVALID_REQUEST` if the
 *   directory is not empty, the members are invalid or the key is missing or wrong,
 *   `DATA_DIR_LOCKED`, `VERSION_MISMATCH`, `DISK_FULL`, `STORAGE_IO_ERROR`
 * @example
 * await restoreDirectory({ file: "backup", dataDir: "./data" });
 */
export async function restoreDirectory(
  options: RestoreDirectoryOptions,
): Promise<RestoredDirectory> {
  checkRestoreDirectory({ file: options?.file, dataDir: options?.dataDir, options });
  return await restoreFile(options);
}

/** Implements `restoreDirectory`. */
export async function restoreFile(
  options: RestoreDirectoryOptions,
  report?: OnRestoreProgress,
): Promise<RestoredDirectory> {
  const { file } = options;
  const source = await encryptedSource(file, options.backupKey);
  if (source !== undefined) return await restoreSource(source, options, report);
  const dataDir = resolve(options.dataDir);
  const { bytes, checksum } = await verifyPlainBackup(file, (done, total) =>
    report?.({ step: RESTORE_STEPS.backup, done, total }),
  );
  let restored = { identity: identityOf(options, checksum, originFromName(file)), droppedKeys: 0 };
  await fillDataDirectory(dataDir, async (made) => {
    const pieces = () => reportedAsWritten(backupPieces(file, bytes), bytes, report);
    restored = await restoreInto(made, restored.identity, pieces);
  });
  return { ...restored, checksum, dataDir };
}

/**
 * Like `restoreDirectory`, for a backup that is encrypted or in a bucket. It is read once for its
 * checksum and once for its content, so that no temporary copy is needed.
 */
export async function restoreSource(
  source: BackupSource,
  options: Omit<RestoreDirectoryOptions, "file">,
  report?: OnRestoreProgress,
): Promise<RestoredDirectory> {
  const dataDir = resolve(options.dataDir);
  // Bad members and an occupied directory are refused before anything is downloaded.
  let restored = { identity: identityOf(options, ""), checksum: "", dataDir, droppedKeys: 0 };
  await fillDataDirectory(dataDir, async (made) => {
    const read = () =>
      counting(source.read(), (done) => report?.({ step: RESTORE_STEPS.backup, done }));
    const { checksum, bytes } = await verifySource({ name: source.name, read });
    const identity = identityOf(options, checksum, originFromName(source.name));
    const pieces = () => reportedAsWritten(unchangedSnapshot(source, checksum), bytes, report);
    const written = await restoreInto(made, identity, pieces);
    restored = { ...written, checksum, dataDir };
  });
  return restored;
}

/**
 * Creates a member's data directory from a backup, and resolves to the number of dropped keys.
 * Calls `pieces` twice. An identity without an origin gets one.
 */
export async function makeRestored(
  dataDir: string,
  identity: NodeIdentity,
  pieces: () => AsyncIterable<Uint8Array>,
  options: RestoreTuning = {},
): Promise<number> {
  return (await restoreInto(dataDir, identity, pieces, options)).droppedKeys;
}

type RestoreTuning = FileStorageTuning & Pick<KvBackupTransformOptions, "keepsLeases">;

/** Implements `makeRestored`, and also returns the identity that it stored. */
async function restoreInto(
  dataDir: string,
  given: NodeIdentity,
  pieces: () => AsyncIterable<Uint8Array>,
  { keepsLeases, ...tuning }: RestoreTuning = {},
): Promise<{ identity: NodeIdentity; droppedKeys: number }> {
  const { meta, revision } = await readSnapshotHead(pieces());
  const { members } = given.bootstrap;
  const { identity, revision: raised, system } = restoredStart(given, revision);
  const transform = new KvBackupTransform({
    createdAtMs: meta.createdAtMs,
    raise: () => raised,
    keepsLeases,
  });
  const snapshot = restoredPieces(pieces(), { members, system, transformOf: () => transform });
  await makeFilled(dataDir, identity, meta.lastIncluded, snapshot, tuning);
  return { identity, droppedKeys: transform.droppedKeys };
}

/**
 * Returns what a member starts with if it is restored from a backup at `revision`. A single node
 * takes its revision from the clock. The members of a cluster must all get the same state, so they
 * leave that to their first leader (rule: restore-as-new-cluster).
 */
export function restoredStart(given: NodeIdentity, revision: number) {
  const { provisionalRevision: _, ...origin } = given.origin ?? newOrigin();
  const isAlone = given.bootstrap.members.length === 1;
  const raised = isAlone
    ? restoredRevision(revision, origin, nodeClock.wallMs())
    : provisionalRevision(revision);
  const identity: NodeIdentity = {
    ...given,
    origin: { ...origin, firstRevision: raised, ...(!isAlone && { provisionalRevision: raised }) },
  };
  // Every member must restore the same state, whichever release does it, so this level is fixed.
  const system = isAlone ? [] : levelRecords(10);
  return { identity, revision: raised, system };
}

/** Creates a member's data directory from a snapshot already converted for the new cluster. */
export async function makeFilled(
  dataDir: string,
  identity: NodeIdentity,
  lastIncluded: LogId,
  snapshot: AsyncIterable<Uint8Array>,
  tuning: FileStorageTuning = {},
): Promise<void> {
  const storage = await nodeFileStorage(dataDir, tuning).open({
    createIdentity: () => identity,
    usesPages: true,
  });
  try {
    // On a small disk, the node can clean only small page files.
    const quota = diskQuota(QUOTA_DEFAULTS, new DiskSpace(dataDir, nodeClock.nowMs));
    const store = new KvStateMachine({}, pageSizes(QUOTA_DEFAULTS, quota));
    await storeAsCheckpoint(snapshot, {
      pages: storage.pages!,
      stateMachine: new SystemStateMachine(store),
      lastIncluded,
      authorId: identity.nodeId,
      clock: nodeClock,
    });
    // Persist the snapshot's term, so that no member votes or campaigns in an earlier one.
    await persistTerm(storage, lastIncluded.term);
  } finally {
    await storage.close();
  }
}

/**
 * Returns the identity of a restored member. Versions before 0.4.0 make another state from the same
 * backup, so the token differs from theirs, and members restored by both refuse each other.
 */
export function identityOf(
  options: MemberOptions,
  checksum: string,
  origin: StoreOrigin = newOrigin(),
): NodeIdentity {
  return { ...derivedIdentity(options, ["restored", 2, checksum]), origin };
}

type MemberOptions = Omit<RestoreDirectoryOptions, "file" | "dataDir">;

/** Mixes `source`, which names the data, into the token, so that the cluster gets a new id. */
export function derivedIdentity(
  { nodeId, initialCluster, clusterToken = "" }: MemberOptions,
  source: readonly (string | number)[],
): NodeIdentity {
  return bootstrapIdentity({
    nodeId: checkedNodeId(ownNodeId({ nodeId, initialCluster })),
    address: "",
    initialCluster:
      typeof initialCluster === "string" ? parseInitialCluster(initialCluster) : initialCluster,
    clusterToken: JSON.stringify([...source, clusterToken]),
  });
}

/** Returns the origin of a store that is restored now. `parent` is a cluster id. */
export function newOrigin(parent?: string): StoreOrigin {
  return { restoredAtMs: Math.floor(nodeClock.wallMs()), ...(parent && { parent }) };
}

/** The name of a backup in a target says which store it is of. */
function originFromName(path: string): StoreOrigin {
  return newOrigin(parseName(basename(path))?.line);
}

function checkedNodeId(id: number): NodeId {
  try {
    return nodeId(id);
  } catch (cause) {
    throw new EngineError("INVALID_REQUEST", (cause as Error).message, { cause });
  }
}

function persistTerm({ log }: OpenedStorage, term: Term): Promise<void> {
  return new Promise((resolve, reject) => {
    log.start({ persisted: () => resolve(), failed: reject });
    log.write({
      batch: 1 as BatchId,
      hardState: { term, votedFor: undefined, minElectionTimeoutMs: 0 },
      entries: [],
      commitIndex: 0 as LogIndex,
    });
  });
}
