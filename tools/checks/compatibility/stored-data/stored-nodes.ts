import {
  cpSync,
  createReadStream,
  createWriteStream,
  existsSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as pause } from "node:timers/promises";
import { crc32, gunzipSync } from "node:zlib";
import type { EmbeddedEngine, EngineClient, EngineConfig } from "../../../../src/index.ts";
import { readSystemRecord } from "../../../../src/member/node/members/system-records.ts";
import { SNAPSHOT_NAMESPACE } from "../../../../src/raft/ports/state-machine.ts";
import { SnapshotDecoder } from "../../../../src/wire/codec/snapshot-decoder.ts";
import type { JobContent } from "./job-content.ts";
import { unpackDirectory } from "./packed-directory.ts";
import type { StoreContent } from "./store-content.ts";

/** A fixture's `expected.json`: what must be read back from its packed directories. */
export interface Expectation {
  /** The content as read by the release itself. */
  readonly content: StoreContent;
  /** The result of `countSystemRecords`. */
  readonly systemRecords: number;
  /** Session writes that must return their original result when retried. */
  readonly repeatable: readonly RepeatableWrite[];
  readonly logins: readonly Login[];
  /** Writes acknowledged before the node was killed, formatted as events. */
  readonly acknowledged: readonly string[];
  /** Special options for opening the nodes. */
  readonly opening?: Opening;
  /** The feature level that the cluster has recorded. Not in the fixtures of 0.1.0. */
  readonly featureLevel?: number;
  /** The result of `readAddresses`, for a node opened without a port. */
  readonly addresses?: readonly string[];
  /** The result of `readEtcdContent`, for nodes with the etcd API. */
  readonly etcd?: object;
  /** The result of `readJobs`, and a time at which no delayed job was due yet. */
  readonly jobs?: { readonly recordedAt: number; readonly content: JobContent };
  /** The result of `readSteps`, and a time at which no wait had ended yet. */
  readonly steps?: { readonly recordedAt: number; readonly content: object };
  /** The result of `readApplication`, and a time at which no limit or deadline had ended yet. */
  readonly application?: { readonly recordedAt: number; readonly content: object };
  readonly lines?: TwoLines;
}

/** Since 0.6.0, the file is gzipped. View it with `gunzip -c FILE`. */
export function readExpectation(fixture: string): Expectation {
  const file = join(fixture, "expected.json");
  const bytes = existsSync(file) ? readFileSync(file) : gunzipSync(readFileSync(`${file}.gz`));
  return JSON.parse(bytes.toString());
}

/** The backups of two stores in one target. */
export interface TwoLines {
  /** The output of `snapshot list --json`, without locations. */
  readonly listed: object;
  /** The cluster id of the store that the first backup is of, and of the one restored from it. */
  readonly original: string;
  readonly restored: string;
}

export interface Opening {
  /** Enables the etcd API. */
  readonly etcd?: boolean;
  /** Opens no port, because a new address would replace the recorded one. */
  readonly offline?: boolean;
  /** Killed processes still hold locks, which the next host releases. */
  readonly hasDeadHolders?: boolean;
  /** The secret of an encrypted backup. */
  readonly backupKey?: string;
  /** The backup continues in pieces after its full backup. None of its keys may expire. */
  readonly hasPieces?: boolean;
}

export interface RepeatableWrite {
  /** The encoded command in base64. */
  readonly command: string;
  readonly succeeded: boolean;
  readonly revision: number;
}

export interface Login {
  readonly credentials:
    | { readonly user: string; readonly password: string }
    | { readonly token: string };
  /** A key that the user may write. `mayNotWrite` is a key that the user may not write. */
  readonly writes: string;
  readonly mayNotWrite: string;
}

/** Settings that keep fixtures small: the smallest segments that fit the key and value limits. */
export const SMALL = { segmentBytes: 24 * 1024, keyBytesMax: 1_024, valueBytesMax: 8 * 1024 };

/** The packages under test, or those of a release. */
export type Packages = Pick<
  typeof import("d-engine"),
  "EmbeddedEngine" | "inspectSnapshot" | "restoreDirectory" | "verifyBackup"
>;

/** The file name of a backup inside its packed directory. */
export const BACKUP_NAME = "backup";

/**
 * Unpacks a fixture's directories into `folder`, one per address. Returns reusable node configs.
 */
export async function unpackNodes(
  packages: Packages,
  packed: readonly Uint8Array[],
  { folder, addresses }: { readonly folder: string; readonly addresses: readonly string[] },
  { etcd = false, offline = false, backupKey, hasPieces }: Opening = {},
): Promise<readonly EngineConfig[]> {
  const nodes: EngineConfig[] = [];
  for (const [at, bytes] of packed.entries()) {
    const dataDir = join(folder, `${at + 1}`);
    await unpackDirectory(bytes, dataDir);
    if (packed.length > 1) moveMembers(dataDir, addresses);
    nodes.push({ ...SMALL, dataDir, etcd, listen: offline ? undefined : addresses[at] });
  }
  const [first] = nodes;
  const file = first && findBackup(first.dataDir);
  if (file === undefined) return nodes;
  const dataDir = join(folder, "restored");
  if (hasPieces) {
    // Restore from a copy, because the engine adds its own backups to the target.
    const backupTo = join(folder, "target");
    cpSync(first!.dataDir, backupTo, { recursive: true });
    const config = { ...first, dataDir, backupTo, backupKey, restoreIfEmpty: true };
    await (await packages.EmbeddedEngine.start(config)).close();
    return [{ ...first, dataDir }];
  }
  const initialCluster = { 1: first!.listen! };
  await packages.restoreDirectory({
    file,
    dataDir,
    initialCluster,
    ...(backupKey && { backupKey }),
  });
  return [{ ...first, dataDir }];
}

/** The path of the saved or encrypted backup in a directory, if it has one. */
export function findBackup(directory: string): string | undefined {
  const name = readdirSync(directory).find(
    (name) => name === BACKUP_NAME || name.endsWith(".snapshot.enc"),
  );
  return name && join(directory, name);
}

/** Resolves once the nodes have loaded their directories, possibly before a leader is elected. */
export async function startNodes(
  { EmbeddedEngine: Engine }: Packages,
  configs: readonly EngineConfig[],
): Promise<readonly EmbeddedEngine[]> {
  return await Promise.all(configs.map((config) => Engine.start(config)));
}

/** An unpacked member is a copy, and refuses reads until its peers have confirmed it. */
export function isConfirmed({ localNode }: EmbeddedEngine): boolean {
  return !localNode.health().reasons.some((reason) => reason.includes("is a copy"));
}

/** Resolves once all nodes serve requests. */
export async function nodesReady(engines: readonly EmbeddedEngine[]): Promise<void> {
  await Promise.all(engines.map((engine) => engine.waitReady({ timeoutMs: 20_000 })));
}

/** Resolves once no key has a lease, or rejects after `releasedWithinMs`. */
export async function locksReleased(client: EngineClient): Promise<void> {
  const deadline = performance.now() + releasedWithinMs;
  while ((await client.range({ prefix: "" })).entries.some(({ lease }) => lease !== 0)) {
    if (performance.now() > deadline) throw new Error("the lock of a killed process is still held");
    await pause(pollMs);
  }
}

const releasedWithinMs = 20_000;
const pollMs = 20;

/** The recorded address and zone of each member. */
export async function readAddresses(engine: EmbeddedEngine): Promise<string[]> {
  const { members } = await engine.admin.members();
  return members.map(({ id, address, zone }) => `${id} at ${address} in ${zone}`);
}

/** The feature level in a backup that `countSystemRecords` wrote. */
export async function readFeatureLevel({ verifyBackup }: Packages, file: string): Promise<number> {
  const { bytes } = await verifyBackup(file);
  const levels = new SnapshotDecoder()
    .push(readFileSync(file).subarray(0, bytes))
    .filter(({ key }) => key[0] === SNAPSHOT_NAMESPACE.system)
    .map(readSystemRecord)
    .flatMap((record) => (record.kind === "level" ? [record.level] : []));
  return levels[0] ?? 1;
}

/**
 * Counts the system records, which cover current and removed members, in a backup written to
 * `file`. A later release may keep more records.
 */
export async function countSystemRecords(
  { inspectSnapshot, verifyBackup }: Packages,
  engine: EmbeddedEngine,
  file: string,
): Promise<number> {
  await pipeline(engine.admin.downloadSnapshot(), createWriteStream(file));
  // Stop before the backup's seal, which is not part of the snapshot format.
  const { bytes } = await verifyBackup(file);
  const { namespaces } = await inspectSnapshot(createReadStream(file, { end: bytes - 1 }));
  const { system } = SNAPSHOT_NAMESPACE;
  return namespaces.find(({ namespace }) => namespace === system)?.records ?? 0;
}

/**
 * Rewrites the initial members' addresses in `identity.json`, because the recorded ports may be in
 * use now. No other file contains them.
 */
function moveMembers(dataDir: string, addresses: readonly string[]): void {
  const path = join(dataDir, "identity.json");
  const { crc32: _, ...identity } = JSON.parse(readFileSync(path, "utf8"));
  for (const member of identity.bootstrap.members) member.address = addresses[member.id - 1];
  const rest = `${JSON.stringify(identity).slice(1)}\n`;
  const checksum = crc32(rest).toString(16).padStart(8, "0");
  writeFileSync(path, `{"crc32":"${checksum}",\n${rest}`);
}
