import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { Readable } from "node:stream";
import { EngineError } from "../../../base/errors.ts";
import { problemOf } from "../../../base/settings/setting-rule.ts";
import { checkOf, isOptions, isText } from "../../../client/api/arguments/checks.ts";
import { declareCall } from "../../../client/api/arguments/declare-call.ts";
import { SNAPSHOT_NAMESPACE } from "../../../raft/ports/state-machine.ts";
import { encodeSnapshotRecords } from "../../../wire/codec/snapshot-records.ts";
import { BackupKey, type BackupSecrets } from "./backup-key.ts";
import { decompressedIfNeeded, startsCompressed } from "./compression.ts";
import { corrupt } from "./corrupt.ts";
import { decrypted, startsEncrypted } from "./encryption.ts";
import type { SnapshotPieces } from "./read-snapshot.ts";

/** A backup file that has passed checksum verification. */
export interface BackupFile {
  /** The size of the snapshot in bytes, excluding the trailing checksum. */
  readonly bytes: number;
  /** The SHA-256 of the snapshot, as 64 hex digits. */
  readonly checksum: string;
}

/** A backup that can be read from its start any number of times. */
export interface BackupSource {
  /** The backup's path or URL, for errors. */
  readonly name: string;
  /** Whether `read` decrypts the stored bytes. */
  readonly isEncrypted?: boolean;
  read(): AsyncIterable<Uint8Array>;
}

/** Options for reading a backup. */
export interface ReadBackupOptions {
  /**
   * The `backupKey` that a scheduled backup was encrypted with, or a list that includes it. It is
   * never read from the environment, and is ignored if the backup is not encrypted.
   */
  readonly backupKey?: BackupSecrets | undefined;
}

/** Checks the option `backupKey` of a call. */
export const isSecrets = checkOf("a string, or a list of strings", (value) => {
  return problemOf({ kind: "text", allowsList: true }, value) === undefined;
});

const checkVerifyBackup = declareCall("verifyBackup", {
  path: isText,
  options: isOptions<ReadBackupOptions>({ backupKey: isSecrets }),
});

/*
 * A backup is a snapshot (one `d_engine.common.Snapshot` message) followed by one more record, the
 * seal. Its key is the byte `SNAPSHOT_NAMESPACE.backupSeal`, and its value is the SHA-256 of all
 * bytes before the record.
 */
const digestBytes = 32;
const seal = encodeSnapshotRecords([
  { key: Uint8Array.of(SNAPSHOT_NAMESPACE.backupSeal), value: new Uint8Array(digestBytes) },
]);
const sealHead = seal.subarray(0, seal.length - digestBytes);

/** The size of the checksum record that ends a backup. */
export const BACKUP_SEAL_BYTES = seal.length;

/**
 * Reads a whole backup file and verifies it against its trailing checksum. An encrypted backup
 * needs `backupKey`.
 *
 * @throws EngineError `DATA_CORRUPTION` if the file was modified or truncated or is not a backup,
 *   `INVALID_REQUEST` if it cannot be read, or its key is missing or wrong. Both errors include the
 *   path.
 */
export function verifyBackup(path: string, options?: ReadBackupOptions): Promise<BackupFile>;
/** Verifies a backup that is not encrypted. */
export function verifyBackup(path: string): Promise<BackupFile>;
export async function verifyBackup(path: string, given?: ReadBackupOptions): Promise<BackupFile> {
  // `paths.map(verifyBackup)` passes an index, and needs the second signature to compile.
  const options = typeof given === "number" ? undefined : given;
  checkVerifyBackup({ path, options });
  const source = await encryptedSource(path, options?.backupKey);
  if (source !== undefined) return await verifySource(source);
  return await verifyPlainBackup(path);
}

/** Like `verifyBackup`, for a file that is not encrypted. `onBytes` receives the progress. */
export async function verifyPlainBackup(
  path: string,
  onBytes?: (done: number, total: number) => void,
): Promise<BackupFile> {
  if (startsCompressed(await startOf(path))) {
    return await verifySource({ name: path, read: () => fileOf(path) });
  }
  const { bytes, digest } = await readSeal(path);
  const hash = createHash("sha256");
  let done = 0;
  for await (const piece of backupPieces(path, bytes)) {
    hash.update(piece);
    done += piece.length;
    onBytes?.(done, bytes);
  }
  const found = hash.digest();
  if (Buffer.compare(found, digest) !== 0) {
    corrupt(
      path,
      `has the checksum ${found.toString("hex")}, expected ${Buffer.from(digest).toString("hex")}`,
    );
  }
  return { bytes, checksum: found.toString("hex") };
}

/** Streams the snapshot in a verified backup. `bytes` comes from `verifyBackup`. */
export function backupPieces(path: string, bytes: number): AsyncIterable<Uint8Array> {
  return Readable.from(firstBytes(path, bytes), { objectMode: false });
}

async function* firstBytes(path: string, bytes: number): AsyncGenerator<Uint8Array> {
  let left = bytes;
  for await (const piece of decompressedIfNeeded(fileOf(path), path)) {
    yield piece.subarray(0, left);
    left -= piece.length;
    if (left <= 0) return;
  }
}

function fileOf(path: string): AsyncIterable<Uint8Array> {
  return createReadStream(path, { highWaterMark: pieceBytes });
}

async function startOf(path: string): Promise<Buffer> {
  return (await withFile(path, (file) => file.read(Buffer.alloc(8), 0, 8, 0))).buffer;
}

const pieceBytes = 256 * 1024;

/**
 * Strips a backup's trailing checksum and verifies it at the end of the stream. Input without a
 * checksum passes through unchanged. Returns the checksum, if there is one.
 *
 * @throws EngineError `DATA_CORRUPTION`
 */
export async function* withoutSeal(
  pieces: SnapshotPieces,
  name = "the backup",
): AsyncGenerator<Uint8Array, string | undefined> {
  const hash = createHash("sha256");
  let held: Uint8Array = Buffer.alloc(0);
  for await (const piece of decompressedIfNeeded(pieces, name)) {
    // Only a short piece is copied: a copy of each would double the garbage of a large backup.
    const isLong = piece.length >= seal.length;
    const known = isLong ? piece : Buffer.concat([held, piece]);
    const passed = known.subarray(0, Math.max(0, known.length - seal.length));
    for (const part of isLong ? [held, passed] : [passed]) {
      hash.update(part);
      if (part.length > 0) yield part;
    }
    held = Buffer.from(known.subarray(passed.length));
  }
  if (Buffer.compare(held.subarray(0, sealHead.length), sealHead) !== 0) {
    yield held;
    return undefined;
  }
  const found = hash.digest();
  if (Buffer.compare(found, held.subarray(sealHead.length)) !== 0) {
    corrupt(
      name,
      `has the checksum ${found.toString("hex")}, which does not match its stored checksum`,
    );
  }
  return found.toString("hex");
}

/**
 * Like `verifyBackup`, for a backup that can only be streamed.
 *
 * @throws EngineError `DATA_CORRUPTION`, and the errors of the source
 */
export async function verifySource(source: BackupSource): Promise<BackupFile> {
  const pieces = snapshotOf(source);
  let bytes = 0;
  for (;;) {
    const { done, value } = await pieces.next();
    if (done) return { bytes, checksum: value };
    bytes += value.length;
  }
}

/** Like `withoutSeal`, but a missing checksum is an error. */
export async function* snapshotOf(source: BackupSource): AsyncGenerator<Uint8Array, string> {
  return (yield* withoutSeal(source.read(), source.name)) ?? corrupt(source.name, unsealed);
}

/** Like `snapshotOf`, for a backup that has been verified before. */
export async function* unchangedSnapshot(
  source: BackupSource,
  checksum: string,
): AsyncGenerator<Uint8Array> {
  if ((yield* snapshotOf(source)) !== checksum)
    corrupt(source.name, "changed while it was restored");
}

const unsealed = "does not end with a checksum: it is truncated or not a backup";

/** Returns a source that decrypts the file, or `undefined` if it is not encrypted. */
export async function encryptedSource(
  path: string,
  secrets?: BackupSecrets,
): Promise<BackupSource | undefined> {
  if (!startsEncrypted(await startOf(path))) return undefined;
  const key = new BackupKey(secrets);
  const read = () => decrypted(fileOf(path), key, path);
  return { name: path, isEncrypted: true, read };
}

function readSeal(path: string): Promise<{ readonly bytes: number; readonly digest: Uint8Array }> {
  return withFile(path, async (file, size) => {
    const bytes = size - seal.length;
    if (bytes < 1) corrupt(path, `has only ${size} bytes, too few for a backup`);
    const end = Buffer.alloc(seal.length);
    await file.read(end, 0, seal.length, bytes);
    if (Buffer.compare(end.subarray(0, sealHead.length), sealHead) !== 0) {
      corrupt(path, unsealed);
    }
    return { bytes, digest: end.subarray(sealHead.length) };
  });
}

async function withFile<Result>(
  path: string,
  use: (file: FileHandle, size: number) => Promise<Result>,
): Promise<Result> {
  const file = await open(path).catch((cause: Error) => unreadable(path, cause));
  try {
    const stats = await file.stat();
    if (!stats.isFile()) unreadable(path, new Error("it is not a file"));
    return await use(file, stats.size);
  } finally {
    await file.close();
  }
}

function unreadable(path: string, cause: Error): never {
  throw new EngineError("INVALID_REQUEST", `cannot read ${path}: ${cause.message}`, { cause });
}
