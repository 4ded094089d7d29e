import { createHash } from "node:crypto";
import { closeSync, createReadStream, fstatSync, openSync, readSync } from "node:fs";
import { EngineError } from "../../base/errors.ts";
import { shellWord } from "../../base/shell-word.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import {
  type Copy,
  type EtcdClient,
  type EtcdState,
  type FileBytes,
  openEtcdFile,
  RevisionFeed,
  readEtcdState,
  snapshotPieces,
} from "../../etcd/index.ts";
import { withTemporaryFile } from "../../member/backup/targets/new-file.ts";
import { importDirectory } from "../../member/server/backups/import-directory.ts";
import type { RestoredDirectory } from "../../member/server/backups/restore-directory.ts";
import { isClusterPattern } from "../../member/server/bootstrap/cluster-pattern.ts";
import { parseInitialCluster } from "../../member/server/bootstrap/initial-cluster.ts";
import { ownNodeId } from "../../member/server/bootstrap/own-member.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import { filesSync } from "../../platform/threads/files-sync.ts";
import { isSocket } from "../../wire/rpc/endpoints.ts";
import type { CliIo } from "../cli-io.ts";

/** Options for the data directory that an import creates. */
export interface CopyOptions {
  readonly dataDir: string;
  readonly nodeId?: number | "auto" | undefined;
  readonly initialCluster?: string;
  readonly clusterToken?: string;
  /** Endpoints of the new node. @defaultValue the address of the new member */
  readonly to?: readonly string[];
  readonly withoutPasswords: boolean;
  readonly json: boolean;
}

export interface Copied {
  readonly clusterId: string;
  readonly revision: number;
}

/** Creates a data directory from an etcd snapshot or from etcd's own database file. */
export async function copyFile(path: string, options: CopyOptions, io: CliIo): Promise<Copied> {
  const { checksum, state } = await readEtcdFile(path, { withLogins: false });
  if (!options.withoutPasswords) refuseUsers(state);
  const { identity, dataDir } = await importDirectory({
    ...{ dataDir: options.dataDir, nodeId: options.nodeId, clusterToken: options.clusterToken },
    initialCluster: options.initialCluster ?? {
      [ownNodeId({ nodeId: options.nodeId })]: ENGINE_DEFAULTS.address,
    },
    ...{ state, checksum },
  });
  const { clusterId, nodeId } = identity;
  const { revision, records, leases } = state;
  const counts = { revision, keys: records.size, leases: leases.length };
  if (options.json) io.out(`${JSON.stringify({ dataDir, nodeId, clusterId, ...counts })}\n`);
  else io.out(`${summaryLines(options, state, identity).join("\n")}\n`);
  return { clusterId, revision };
}

/** Verifies and reads a file. `hasChecksum` is false for etcd's own database file. */
export async function readEtcdFile(path: string, options: { readonly withLogins: boolean }) {
  // Refuse a foreign or truncated file before reading all of it.
  withFile(path, openEtcdFile);
  const checksum = await verifyChecksum(path);
  return withFile(path, (file) => ({
    ...{ checksum, bytes: file.size, hasChecksum: file.size % 512 === digestBytes },
    state: readEtcdState(file, options),
  }));
}

/** Creates a data directory from a running etcd and buffers the revisions after the snapshot. */
export async function copyRunning(
  etcd: EtcdClient,
  options: CopyOptions,
  io: CliIo,
  signal: AbortSignal,
): Promise<Copy> {
  refuseSeveral(options.initialCluster);
  const before = await etcd.revision();
  // Start watching etcd before the copy, because etcd may compact its history meanwhile.
  const feed = new RevisionFeed(etcd, systemClock, before + 1);
  try {
    const copied = await withTemporaryFile(
      `${options.dataDir}.etcd`,
      snapshotPieces(etcd, signal),
      (path) => copyFile(path, options, io),
    );
    if (copied.revision >= before) return { ...copied, feed };
    const message = `the copied etcd member is at revision ${copied.revision}, behind revision ${before}`;
    throw new EngineError("CLUSTER_UNAVAILABLE", `${message}: copy from another member`);
  } catch (error) {
    feed.close();
    throw error;
  }
}

/** Rejects a live import into several members, as each would copy a different revision. */
function refuseSeveral(initialCluster: string | undefined): void {
  if (initialCluster === undefined) return;
  if (Object.keys(parseInitialCluster(initialCluster)).length === 1) return;
  throw new EngineError(
    "INVALID_REQUEST",
    "all members must start from the same copy: run etcdctl snapshot save and import that " +
      "file on each member, or import on one member and let the others join it",
  );
}

const digestBytes = 32;

/**
 * Computes the file's checksum and verifies it against the trailer of a snapshot. etcd's own
 * database file has no trailer.
 *
 * @throws EngineError `DATA_CORRUPTION` on a mismatch, `INVALID_REQUEST` if the file is unreadable
 */
async function verifyChecksum(path: string): Promise<string> {
  const { size, end } = withFile(path, ({ size, read }) => ({
    size,
    end: size % 512 === digestBytes ? read(size - digestBytes, digestBytes) : undefined,
  }));
  if (end === undefined && size % 512 !== 0) {
    const message = `${path} has ${size} bytes, which is not the size of an etcd snapshot`;
    throw new EngineError(
      "DATA_CORRUPTION",
      `${message}: it was truncated or extended; save a new one`,
    );
  }
  const hash = createHash("sha256");
  const dataBytes = end === undefined ? size : size - digestBytes;
  const pieces = createReadStream(path, { end: Math.max(0, dataBytes - 1) });
  for await (const piece of pieces) hash.update(piece as Buffer);
  const found = hash.digest();
  if (end === undefined || found.equals(end)) return found.toString("hex");
  throw new EngineError(
    "DATA_CORRUPTION",
    `checksum mismatch in ${path}: the file was modified or truncated; save a new snapshot`,
  );
}

export function withFile<Result>(path: string, use: (file: FileBytes) => Result): Result {
  const file = reading(path, () => {
    // Opening a pipe would block, and the reader needs random access.
    if (filesSync.stat(path).isFile()) return openSync(path, "r");
    throw new Error(
      "not a regular file; pass a snapshot, or member/snap/db of etcd's data directory",
    );
  });
  try {
    const read = (at: number, length: number): Buffer => {
      const bytes = Buffer.allocUnsafe(length);
      return bytes.subarray(
        0,
        reading(path, () => readSync(file, bytes, 0, length, at)),
      );
    };
    return use({ size: fstatSync(file).size, read });
  } finally {
    closeSync(file);
  }
}

function reading<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (cause) {
    const message = `cannot read ${path}: ${(cause as Error).message}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

/** Makes the operator acknowledge that the imported store starts without authentication. */
function refuseUsers({ auth: { users } }: EtcdState): void {
  if (users.size === 0) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `cannot import the passwords of etcd's ${users.size} users; pass --without-passwords ` +
      "to import the users without them, which leaves authentication off until you set " +
      'passwords and enable it; or keep them with "d-engine snapshot restore" of a snapshot file',
  );
}

function summaryLines(
  options: CopyOptions,
  state: EtcdState,
  identity: RestoredDirectory["identity"],
): readonly string[] {
  const { revision, records, leases, auth } = state;
  return [
    `ok, ${options.dataDir} has ${records.size} keys and ${leases.length} leases of etcd, at revision ${revision}`,
    ...(identity.bootstrap.members.length > 1
      ? ["now import the same file for the other members"]
      : []),
    `start it with: ${startCommand(options, state, identity)}`,
    ...(auth.users.size > 0 ? [passwordsLater] : []),
  ];
}

/** Returns the command that starts a node on the new directory, with limits that fit its data. */
export function startCommand(
  options: Pick<CopyOptions, "dataDir" | "initialCluster" | "to">,
  { keyBytesMax, valueBytesMax }: EtcdState,
  { nodeId, bootstrap: { members } }: RestoredDirectory["identity"],
): string {
  const { dataDir, initialCluster, to } = options;
  const limits = [
    ...(keyBytesMax > usualKeyBytes ? [`--key-bytes-max ${keyBytesMax}`] : []),
    ...(valueBytesMax > usualValueBytes ? [`--value-bytes-max ${valueBytesMax}`] : []),
  ];
  const wanted = initialCluster === undefined && to?.length === 1 ? to[0] : undefined;
  const isPlacedByTo = wanted !== undefined && !isSocket(wanted);
  const own = isPlacedByTo ? wanted : members.find(({ id }) => id === nodeId)?.address;
  const place = isClusterPattern(initialCluster)
    ? `--initial-cluster "${initialCluster}" --node-id ${nodeId}`
    : `--listen ${shellWord(`${own}`)}`;
  const start = [
    "d-engine start --etcd true",
    `--data-dir ${shellWord(dataDir)}`,
    place,
    ...limits,
  ];
  return start.join(" ");
}

const passwordsLater =
  "when you have switched over, set passwords (d-engine user passwd), and then run d-engine auth enable";
const usualKeyBytes = 4_096;
const usualValueBytes = 1.5 * 1024 * 1024;
