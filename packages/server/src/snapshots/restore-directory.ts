import { resolve } from "node:path";
import { declareCall, isAnything, isOptions, isText } from "@d-engine/client/internal";
import {
  type BatchId,
  EngineError,
  type LogId,
  type LogIndex,
  type NodeId,
  type NodeIdentity,
  nodeId,
  type OpenedStorage,
  type Term,
} from "@d-engine/core";
import { type FileStorageTuning, fillDataDirectory, nodeFileStorage } from "@d-engine/storage";
import {
  bootstrapIdentity,
  type InitialCluster,
  parseInitialCluster,
} from "../bootstrap/initial-cluster.js";
import { ownNodeId } from "../bootstrap/own-member.js";
import { backupPieces, verifyBackup } from "./backup-file.js";
import { readSnapshot } from "./read-snapshot.js";
import { restoreBackup } from "./restore-backup.js";

/** What a new data directory is made of. */
export interface RestoreDirectoryOptions {
  /** Path of a backup. */
  readonly file: string;
  /** Is made; may exist, also as a mount, if it holds no data. */
  readonly dataDir: string;
  /**
   * The member that the directory is for; `"auto"` is the one whose address begins with the host name of
   * this machine, or with one of its IP addresses.
   * @defaultValue `"auto"` if `initialCluster` is a pattern, else 1
   */
  readonly nodeId?: number | "auto" | undefined;
  /**
   * All members of the new cluster, as many as it shall have; the same for each of them. A list or a pattern
   * as text will do, as for a node that starts.
   */
  readonly initialCluster: InitialCluster | string;
  /** Tells two clusters apart that are restored of one backup; the same for each member. */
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
  }),
});

/** What was restored. */
export interface RestoredDirectory {
  readonly identity: NodeIdentity;
  /** SHA-256 of the snapshot in the backup, 64 hexadecimal digits. */
  readonly checksum: string;
  /** Absolute. */
  readonly dataDir: string;
}

/**
 * Makes the data directory of one member of a new cluster from a backup (rule R19). The members
 * may be others, and more or fewer, than those of the cluster that was backed up. Each of them
 * restores the same backup with the same initial cluster and token, by which they come to the same
 * cluster id. The directory is there as a whole or not at all.
 *
 * @throws EngineError `DATA_CORRUPTION`, naming the file, when it is not what was saved,
 *   `INVALID_REQUEST` for a directory that is not empty or members that no cluster can have,
 *   `VERSION_MISMATCH`, `DISK_FULL`, `STORAGE_IO_ERROR`
 * @example
 * await restoreDirectory({ file: "backup", dataDir: "./data", initialCluster: { 1: "host:9081" } });
 */
export async function restoreDirectory(
  options: RestoreDirectoryOptions,
): Promise<RestoredDirectory> {
  checkRestoreDirectory({ file: options?.file, dataDir: options?.dataDir, options });
  const { file } = options;
  const dataDir = resolve(options.dataDir);
  const { bytes, checksum } = await verifyBackup(file);
  const identity = identityOf(options, checksum);
  await fillDataDirectory(dataDir, (made) =>
    makeRestored(made, identity, () => backupPieces(file, bytes)),
  );
  return { identity, checksum, dataDir };
}

/** Makes the data directory of a member from the bytes of a backup, which are read twice. */
export async function makeRestored(
  dataDir: string,
  identity: NodeIdentity,
  pieces: () => AsyncIterable<Uint8Array>,
  tuning: FileStorageTuning = {},
): Promise<void> {
  const lastIncluded = await lastIncludedOf(pieces());
  const { members } = identity.bootstrap;
  await makeFilled(dataDir, identity, lastIncluded, restoreBackup(pieces(), { members }), tuning);
}

/** The same from a snapshot that is of the new cluster already. */
export async function makeFilled(
  dataDir: string,
  identity: NodeIdentity,
  lastIncluded: LogId,
  snapshot: AsyncIterable<Uint8Array>,
  tuning: FileStorageTuning = {},
): Promise<void> {
  const storage = await nodeFileStorage(dataDir, tuning).open({ createIdentity: () => identity });
  try {
    await fill(storage, lastIncluded, snapshot);
  } finally {
    await storage.close();
  }
}

/** The checksum in the token makes the id another than that of the cluster that was backed up. */
export function identityOf(
  options: Omit<RestoreDirectoryOptions, "file" | "dataDir">,
  checksum: string,
): NodeIdentity {
  const { nodeId, initialCluster, clusterToken = "" } = options;
  return bootstrapIdentity({
    nodeId: checkedNodeId(ownNodeId({ nodeId, initialCluster })),
    address: "",
    initialCluster:
      typeof initialCluster === "string" ? parseInitialCluster(initialCluster) : initialCluster,
    clusterToken: JSON.stringify(["restored", checksum, clusterToken]),
  });
}

function checkedNodeId(id: number): NodeId {
  try {
    return nodeId(id);
  } catch (cause) {
    throw new EngineError("INVALID_REQUEST", (cause as Error).message, { cause });
  }
}

async function fill(
  storage: OpenedStorage,
  lastIncluded: LogId,
  snapshot: AsyncIterable<Uint8Array>,
): Promise<void> {
  const writer = await storage.snapshots!.create(lastIncluded);
  try {
    for await (const piece of snapshot) await writer.write(piece);
    await writer.commit();
  } catch (error) {
    await writer.abort();
    throw error;
  }
  // No member may take part in an election of a term that the snapshot is already ahead of.
  await persistTerm(storage, lastIncluded.term);
}

async function lastIncludedOf(pieces: AsyncIterable<Uint8Array>) {
  for await (const { meta } of readSnapshot(pieces)) return meta.lastIncluded;
  throw new EngineError("DATA_CORRUPTION", "the backup is empty");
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
