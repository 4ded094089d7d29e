import {
  createReadStream,
  createWriteStream,
  existsSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as pause } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { SnapshotDecoder } from "@d-engine/codec";
import { SNAPSHOT_NAMESPACE } from "@d-engine/core";
import { readSystemRecord } from "@d-engine/node";
import type { EmbeddedEngine, EngineClient, EngineConfig } from "d-engine";
import { unpackDirectory } from "./packed-directory.js";
import type { StoreContent } from "./store-content.js";

/** What lies beside the packed directories of a fixture: what must be read back from them. */
export interface Expectation {
  /** What the release itself read from them. */
  readonly content: StoreContent;
  /** As `countSystemRecords` had it. */
  readonly systemRecords: number;
  /** Writes of a client session: sent again, they are answered as the first time. */
  readonly repeatable: readonly RepeatableWrite[];
  readonly logins: readonly Login[];
  /** Of a node that was killed: the writes that it had acknowledged, as events. */
  readonly acknowledged: readonly string[];
  /** How the nodes must be opened, if not in the usual way. */
  readonly opening?: Opening;
  /** The feature level that the cluster has recorded. Not in the fixtures of 0.1.0. */
  readonly featureLevel?: number;
  /** As `readAddresses` had them, for a node that is opened without a port. */
  readonly addresses?: readonly string[];
  /** As `readEtcdContent` had it, for nodes with the etcd API. */
  readonly etcd?: object;
}

export interface Opening {
  /** With the etcd API. */
  readonly etcd?: boolean;
  /** Without a port, as a new address would replace the recorded one. */
  readonly offline?: boolean;
  /** Killed processes still hold locks, which the next host releases. */
  readonly hasDeadHolders?: boolean;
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
  /** A key that it may write, and one that it may not. */
  readonly writes: string;
  readonly mayNotWrite: string;
}

/** What nodes over small directories run with: segments as small as the keys and values allow. */
export const SMALL = { segmentBytes: 24 * 1024, keyBytesMax: 1_024, valueBytesMax: 8 * 1024 };

/** The packages under test, or those of a release. */
export type Packages = Pick<
  typeof import("d-engine"),
  "EmbeddedEngine" | "inspectSnapshot" | "restoreDirectory" | "verifyBackup"
>;

/** The name that a backup has in its packed directory. */
export const BACKUP_NAME = "backup";

/**
 * Unpacks the directories of a fixture into `folder`, one for each address. Returns how its nodes are
 * started, as often as one likes.
 */
export async function unpackNodes(
  packages: Packages,
  packed: readonly Uint8Array[],
  { folder, addresses }: { readonly folder: string; readonly addresses: readonly string[] },
  { etcd = false, offline = false }: Opening = {},
): Promise<readonly EngineConfig[]> {
  const nodes: EngineConfig[] = [];
  for (const [at, bytes] of packed.entries()) {
    const dataDir = join(folder, `${at + 1}`);
    await unpackDirectory(bytes, dataDir);
    if (packed.length > 1) moveMembers(dataDir, addresses);
    nodes.push({ ...SMALL, dataDir, etcd, listen: offline ? undefined : addresses[at] });
  }
  const [first] = nodes;
  const file = first && join(first.dataDir, BACKUP_NAME);
  if (file === undefined || !existsSync(file)) return nodes;
  const dataDir = join(folder, "restored");
  await packages.restoreDirectory({ file, dataDir, initialCluster: { 1: first!.listen! } });
  return [{ ...first, dataDir }];
}

/** Resolves when they have read their directories; of several it takes longer until one leads. */
export async function startNodes(
  { EmbeddedEngine: Engine }: Packages,
  configs: readonly EngineConfig[],
): Promise<readonly EmbeddedEngine[]> {
  return await Promise.all(configs.map((config) => Engine.start(config)));
}

/** Resolves when they serve. */
export async function nodesReady(engines: readonly EmbeddedEngine[]): Promise<void> {
  await Promise.all(engines.map((engine) => engine.waitReady({ timeoutMs: 20_000 })));
}

/** Resolves when no key has a lease; rejects if that takes longer than any cleanup should. */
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
 * How much the cluster remembers of its nodes, those that were removed among them: a later release may
 * remember more. Goes by a backup, which is written to `file`.
 */
export async function countSystemRecords(
  { inspectSnapshot, verifyBackup }: Packages,
  engine: EmbeddedEngine,
  file: string,
): Promise<number> {
  await pipeline(engine.admin.downloadSnapshot(), createWriteStream(file));
  // Behind them comes the seal, which is of no snapshot.
  const { bytes } = await verifyBackup(file);
  const { namespaces } = await inspectSnapshot(createReadStream(file, { end: bytes - 1 }));
  const { system } = SNAPSHOT_NAMESPACE;
  return namespaces.find(({ namespace }) => namespace === system)?.records ?? 0;
}

/**
 * The first members of a cluster stand in `identity.json` with the ports that they had when the
 * fixture was made, and others may have these today. Nothing else in the directories names them.
 */
function moveMembers(dataDir: string, addresses: readonly string[]): void {
  const path = join(dataDir, "identity.json");
  const { crc32: _, ...identity } = JSON.parse(readFileSync(path, "utf8"));
  for (const member of identity.bootstrap.members) member.address = addresses[member.id - 1];
  const rest = `${JSON.stringify(identity).slice(1)}\n`;
  const checksum = crc32(rest).toString(16).padStart(8, "0");
  writeFileSync(path, `{"crc32":"${checksum}",\n${rest}`);
}
