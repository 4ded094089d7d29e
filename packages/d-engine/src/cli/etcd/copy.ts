import { createHash } from "node:crypto";
import { closeSync, createReadStream, fstatSync, openSync, readSync } from "node:fs";
import { systemClock } from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import {
  type Copy,
  type EtcdClient,
  type EtcdState,
  type FileBytes,
  RevisionFeed,
  readEtcdState,
  snapshotPieces,
} from "@d-engine/etcd";
import { isSocket } from "@d-engine/rpc";
import {
  ENGINE_DEFAULTS,
  importDirectory,
  isClusterPattern,
  ownNodeId,
  parseInitialCluster,
  type RestoredDirectory,
} from "@d-engine/server";
import type { CliIo } from "../cli-io.js";
import { withTemporaryFile } from "../new-file.js";

/** What the new directory is made for. */
export interface CopyOptions {
  readonly dataDir: string;
  readonly nodeId?: number | "auto" | undefined;
  readonly initialCluster?: string;
  readonly clusterToken?: string;
  /** Where the node will be looked for. @defaultValue the address of the new member */
  readonly to?: readonly string[];
  readonly withoutPasswords: boolean;
  readonly json: boolean;
}

export interface Copied {
  readonly clusterId: string;
  readonly revision: number;
}

/** Makes a data directory from a snapshot of etcd, or from the file that etcd itself uses. */
export async function copyFile(path: string, options: CopyOptions, io: CliIo): Promise<Copied> {
  const checksum = await checkedSum(path);
  const state = withFile(path, (file) => readEtcdState(file));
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
  else io.out(`${toldOf(options, state, identity).join("\n")}\n`);
  return { clusterId, revision };
}

/** The same from a running etcd, of which everything that follows is kept, too. */
export async function copyRunning(
  etcd: EtcdClient,
  options: CopyOptions,
  io: CliIo,
  signal: AbortSignal,
): Promise<Copy> {
  refuseSeveral(options.initialCluster);
  const before = await etcd.revision();
  // Begun first: etcd may compact while it is copied.
  const feed = new RevisionFeed(etcd, systemClock, before + 1);
  try {
    const copied = await withTemporaryFile(
      `${options.dataDir}.etcd`,
      snapshotPieces(etcd, signal),
      (path) => copyFile(path, options, io),
    );
    if (copied.revision >= before) return { ...copied, feed };
    const message = `the member of etcd that was copied is at revision ${copied.revision}, behind ${before}`;
    throw new EngineError("CLUSTER_UNAVAILABLE", `${message}: copy another member`);
  } catch (error) {
    feed.close();
    throw error;
  }
}

/** Each member would get a copy of another moment. */
function refuseSeveral(initialCluster: string | undefined): void {
  if (initialCluster === undefined) return;
  if (Object.keys(parseInitialCluster(initialCluster)).length === 1) return;
  throw new EngineError(
    "INVALID_REQUEST",
    "several members have to begin with the same copy: save one with etcdctl snapshot save, and import that " +
      "file for each; or import for one member, and let the others join it",
  );
}

const digestBytes = 32;

/**
 * The checksum of a file's data. A snapshot has it at its end, and is compared; what etcd itself uses has none.
 *
 * @throws EngineError `DATA_CORRUPTION`, `INVALID_REQUEST` for a file that cannot be read
 */
async function checkedSum(path: string): Promise<string> {
  const { size, end } = withFile(path, ({ size, read }) => ({
    size,
    end: size % 512 === digestBytes ? read(size - digestBytes, digestBytes) : undefined,
  }));
  const hash = createHash("sha256");
  const dataBytes = end === undefined ? size : size - digestBytes;
  const pieces = createReadStream(path, { end: Math.max(0, dataBytes - 1) });
  for await (const piece of pieces) hash.update(piece as Buffer);
  const found = hash.digest();
  if (end === undefined || found.equals(end)) return found.toString("hex");
  throw new EngineError(
    "DATA_CORRUPTION",
    `${path} does not have the checksum at its end: it was changed or cut short; save another snapshot`,
  );
}

function withFile<Result>(path: string, use: (file: FileBytes) => Result): Result {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch (cause) {
    const message = `cannot read ${path}: ${(cause as Error).message}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
  try {
    const read = (at: number, length: number): Buffer => {
      const bytes = Buffer.allocUnsafe(length);
      return bytes.subarray(0, readSync(file, bytes, 0, length, at));
    };
    return use({ size: fstatSync(file).size, read });
  } finally {
    closeSync(file);
  }
}

/** Somebody has to know that the copy is open to everybody at first. */
function refuseUsers({ auth: { users } }: EtcdState): void {
  if (users.size === 0) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `the passwords of etcd's ${users.size} users cannot be imported; with --without-passwords the users have ` +
      "none, and authentication is off until you have set some",
  );
}

function toldOf(
  options: CopyOptions,
  state: EtcdState,
  { nodeId, bootstrap: { members } }: RestoredDirectory["identity"],
): readonly string[] {
  const { revision, records, leases, auth, keyBytesMax, valueBytesMax } = state;
  const { dataDir, initialCluster, to } = options;
  const limits = [
    ...(keyBytesMax > usualKeyBytes ? [`--key-bytes-max ${keyBytesMax}`] : []),
    ...(valueBytesMax > usualValueBytes ? [`--value-bytes-max ${valueBytesMax}`] : []),
  ];
  const wanted = initialCluster === undefined && to?.length === 1 ? to[0] : undefined;
  const isPlacedByTo = wanted !== undefined && !isSocket(wanted);
  const own = isPlacedByTo ? wanted : members.find(({ id }) => id === nodeId)?.address;
  const place = isClusterPattern(initialCluster)
    ? `--initial-cluster "${initialCluster}"`
    : `--listen ${own}`;
  const start = ["d-engine start --etcd true", `--data-dir ${dataDir}`, place, ...limits];
  return [
    `ok, ${dataDir} has ${records.size} keys and ${leases.length} leases of etcd, at revision ${revision}`,
    ...(members.length > 1 ? ["now import the same file for the other members"] : []),
    `start it with: ${start.join(" ")}`,
    ...(auth.users.size > 0 ? [passwordsLater] : []),
  ];
}

const passwordsLater =
  "when you have switched over, set passwords (d-engine user passwd), and then run d-engine auth enable";
const usualKeyBytes = 4_096;
const usualValueBytes = 1.5 * 1024 * 1024;
