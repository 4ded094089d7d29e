import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, relative } from "node:path";
import { crc32 } from "node:zlib";
import { batchOffsets } from "../../../src/store/storage/testing/batch-offsets.ts";

/** The files of a data directory by relative path, without its lock. */
export type Image = ReadonlyMap<string, Buffer>;

export function imageOf(dataDir: string): Image {
  const image = new Map<string, Buffer>();
  for (const file of readdirSync(dataDir, { recursive: true, withFileTypes: true })) {
    const path = relative(dataDir, join(file.parentPath, file.name));
    if (file.isFile() && !path.startsWith("lock"))
      image.set(path, readFileSync(join(dataDir, path)));
  }
  return new Map([...image].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Runs `use` on a temporary data directory that contains these files. */
export async function withDirectory<T>(
  image: Image,
  use: (dataDir: string) => Promise<T>,
): Promise<T> {
  const dataDir = mkdtempSync(join(tmpdir(), "repair-"));
  try {
    for (const [path, bytes] of image) write(join(dataDir, path), bytes);
    return await use(dataDir);
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
}

export function write(path: string, bytes: Uint8Array | string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, bytes);
}

/** Returns the sorted absolute paths of the files with this extension. */
export function filesIn(dataDir: string, extension: ".log" | ".pb"): string[] {
  const directory = join(dataDir, extension === ".log" ? "log" : "snapshots");
  const names = readdirSync(directory).filter((name) => name.endsWith(extension));
  return names.sort().map((name) => join(directory, name));
}

export interface BatchPlace {
  readonly file: string;
  readonly offset: number;
}

/**
 * Field offsets within a batch, per `log-format.ts`. Per-run fields refer to the batch's first run
 * of entries.
 */
export const FIELD = {
  kind: 6,
  sequence: 16,
  commitIndex: 24,
  payloadBytes: 32,
  payload: 64,
  runCount: 68,
  runFirst: 72,
  runTerm: 80,
  runPreviousTerm: 88,
  entryLength: 104,
  entry: 108,
  segmentTerm: 104,
  segmentCurrentTerm: 112,
} as const;

export function batchesIn(dataDir: string): BatchPlace[] {
  return filesIn(dataDir, ".log").flatMap((file) =>
    batchOffsets(readFileSync(file)).map((offset) => ({ file, offset })),
  );
}

/** Finds the first batch that contains `text`. */
export function batchWith(dataDir: string, text: string): BatchPlace {
  for (const file of filesIn(dataDir, ".log")) {
    const at = readFileSync(file).indexOf(text);
    if (at >= 0) return { file, offset: at - (at % 512) };
  }
  throw new Error(`no batch contains ${text}`);
}

/** Lets `edit` modify a one-sector batch, then recomputes its checksums. */
export function editBatch(place: BatchPlace, edit: (batch: Buffer) => unknown): BatchPlace {
  const bytes = readFileSync(place.file);
  const batch = bytes.subarray(place.offset, place.offset + 512);
  edit(batch);
  batch.writeUInt32LE(crc32(batch.subarray(FIELD.payload)), 36);
  batch.writeUInt32LE(crc32(batch.subarray(0, 60)), 60);
  writeFileSync(place.file, bytes);
  return place;
}

/** Writes a snapshot file together with a valid checksum file. */
export function writeSnapshot(file: string, bytes: Uint8Array): void {
  write(file, bytes);
  write(
    `${file}.sha256`,
    `${createHash("sha256").update(bytes).digest("hex")}  ${basename(file)}\n`,
  );
}

/** Writes JSON with a valid checksum; `body` is the text after the opening brace. */
export function writeChecked(file: string, body: string): void {
  write(file, `{"crc32":"${crc32(body).toString(16).padStart(8, "0")}",\n${body}`);
}

/** Replaces fields of a JSON file, or creates it, with a valid checksum. */
export function editJson(file: string, fields: object, before: object = readJson(file)): void {
  writeChecked(file, JSON.stringify({ ...before, crc32: undefined, ...fields }).slice(1));
}

export function readJson(file: string): Record<string, unknown> {
  return JSON.parse(readFileSync(file, "utf8"));
}
