import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { open } from "node:fs/promises";
import { declareCall, isText } from "@d-engine/client/internal";
import { encodeSnapshotRecords } from "@d-engine/codec";
import { EngineError, SNAPSHOT_NAMESPACE } from "@d-engine/core";
import type { SnapshotPieces } from "./read-snapshot.js";

/** A backup file that has passed checksum verification. */
export interface BackupFile {
  /** The size of the snapshot in bytes, excluding the trailing checksum. */
  readonly bytes: number;
  /** The SHA-256 of the snapshot, as 64 hex digits. */
  readonly checksum: string;
}

const checkVerifyBackup = declareCall("verifyBackup", { path: isText });

const digestBytes = 32;
const seal = encodeSnapshotRecords([
  { key: Uint8Array.of(SNAPSHOT_NAMESPACE.backupSeal), value: new Uint8Array(digestBytes) },
]);
const sealHead = seal.subarray(0, seal.length - digestBytes);

/**
 * Reads a whole backup file and verifies it against its trailing checksum.
 *
 * @throws EngineError `DATA_CORRUPTION` if the file was modified or truncated or is not a backup,
 *   `INVALID_REQUEST` if it cannot be read. Both errors include the path.
 */
export async function verifyBackup(path: string): Promise<BackupFile> {
  checkVerifyBackup({ path });
  const { bytes, digest } = await readSeal(path);
  const hash = createHash("sha256");
  for await (const piece of backupPieces(path, bytes)) hash.update(piece);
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
  return createReadStream(path, { end: bytes - 1, highWaterMark: pieceBytes });
}

const pieceBytes = 256 * 1024;

/**
 * Strips a backup's trailing checksum and verifies it at the end of the stream. Input without a
 * checksum passes through unchanged.
 *
 * @throws EngineError `DATA_CORRUPTION`
 */
export async function* withoutSeal(pieces: SnapshotPieces): AsyncGenerator<Uint8Array> {
  const hash = createHash("sha256");
  let held = Buffer.alloc(0);
  for await (const piece of pieces) {
    const known = Buffer.concat([held, piece]);
    const passed = known.subarray(0, Math.max(0, known.length - seal.length));
    held = known.subarray(passed.length);
    hash.update(passed);
    if (passed.length > 0) yield passed;
  }
  if (Buffer.compare(held.subarray(0, sealHead.length), sealHead) !== 0) {
    yield held;
    return;
  }
  const found = hash.digest();
  if (Buffer.compare(found, held.subarray(sealHead.length)) !== 0) {
    corrupt(
      "the backup",
      `has the checksum ${found.toString("hex")}, which does not match its stored checksum`,
    );
  }
}

async function readSeal(
  path: string,
): Promise<{ readonly bytes: number; readonly digest: Uint8Array }> {
  const file = await open(path).catch((cause: Error) => unreadable(path, cause));
  try {
    const stats = await file.stat();
    if (!stats.isFile()) unreadable(path, new Error("it is not a file"));
    const bytes = stats.size - seal.length;
    if (bytes < 1) corrupt(path, `has only ${stats.size} bytes, too few for a backup`);
    const end = Buffer.alloc(seal.length);
    await file.read(end, 0, seal.length, bytes);
    if (Buffer.compare(end.subarray(0, sealHead.length), sealHead) !== 0) {
      corrupt(path, "does not end with a checksum: it is truncated or not a backup");
    }
    return { bytes, digest: end.subarray(sealHead.length) };
  } finally {
    await file.close();
  }
}

function corrupt(path: string, problem: string): never {
  throw new EngineError("DATA_CORRUPTION", `${path} ${problem}; use another backup`);
}

function unreadable(path: string, cause: Error): never {
  throw new EngineError("INVALID_REQUEST", `cannot read ${path}: ${cause.message}`, { cause });
}
