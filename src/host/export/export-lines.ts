import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { EngineError } from "../../base/errors.ts";
import { realTime } from "../../base/timing/real-time.ts";
import { type StoredKey, StoredKeys } from "../../member/backup/restore/stored-keys.ts";
import { writeNewFile } from "../../member/backup/targets/new-file.ts";
import { files } from "../../platform/threads/files.ts";
import { filesSync } from "../../platform/threads/files-sync.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { isMissing, storageError } from "../../store/storage/storage-errors.ts";
import { endLine, keyLine, startLine } from "./line-format.ts";
import { isDerived, QUEUE_ROOTS, queueKeyOf, STAGE } from "./queue-layout.ts";

export interface ExportJob {
  /** Streams the state. It may create the directory `scratch`. */
  readonly snapshot: (scratch: string) => AsyncIterable<Uint8Array>;
  readonly prefix: Uint8Array;
  readonly temporaryDir?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?:
    | ((progress: { phase: "reading" | "writing"; bytes: number }) => void)
    | undefined;
}

export interface ExportCounts {
  revision: number;
  keys: number;
  leased: number;
}

/** Takes the lines of an export: the path of a new file, or a function that consumes them. */
export type ExportSink = string | ((chunks: AsyncIterable<Uint8Array>) => Promise<void>);

const chunkBytes = 64 * 1024;

/**
 * Writes one state as JSON Lines. It reads a snapshot instead of ranges, because only a snapshot has
 * the end times, and stays readable when the history has moved on.
 */
export async function runExport(job: ExportJob, sink: ExportSink): Promise<ExportCounts> {
  const counts = { revision: 0, keys: 0, leased: 0 };
  // The system's directory may be in memory, whereas the file's disk must have room for the keys anyway.
  const parent = job.temporaryDir ?? (typeof sink === "string" ? dirname(sink) : tmpdir());
  const chunks = chunksOf(job, parent, counts);
  try {
    if (typeof sink === "string") await writeNewFile(sink, chunks, async () => undefined);
    else await sink(chunks);
  } finally {
    await chunks.return(undefined);
  }
  return counts;
}

async function* chunksOf(
  job: ExportJob,
  parent: string,
  counts: ExportCounts,
): AsyncGenerator<Uint8Array> {
  const prefix = Buffer.from(job.prefix).toString("latin1");
  const reported = async function* (
    chunks: AsyncIterable<Uint8Array>,
    phase: "reading" | "writing",
  ) {
    let bytes = 0;
    for await (const chunk of chunks) {
      job.signal?.throwIfAborted();
      bytes += chunk.length;
      job.onProgress?.({ phase, bytes });
      yield chunk;
    }
  };
  job.signal?.throwIfAborted();
  // Only the owner can enter this directory, which holds the keys unencrypted.
  const temporary = await mkdtemp(join(parent, "d-engine-export-")).catch((error: unknown) => {
    if (!isMissing(error)) throw storageError("creating a temporary directory in", parent, error);
    const message = `cannot export into ${parent}, which does not exist; choose an existing directory`;
    throw new EngineError("INVALID_REQUEST", message, { cause: error });
  });
  // A crash or a second Ctrl-C skips the `finally`.
  const removeNow = () => filesSync.rm(temporary, { force: true, recursive: true });
  process.once("exit", removeNow);
  try {
    const snapshot = reported(job.snapshot(join(temporary, "replay")), "reading");
    const directory = join(temporary, "keys");
    await using stored = await StoredKeys.load(snapshot, {
      directory,
      prefix,
      nowMs: nodeClock.wallMs(),
    });
    counts.revision = stored.revision;
    yield* reported(joined(linesOf(stored, counts)), "writing");
  } finally {
    await files.rm(temporary, { force: true, recursive: true });
    process.off("exit", removeNow);
  }
}

function* linesOf(stored: StoredKeys, counts: ExportCounts): Generator<Buffer> {
  yield Buffer.from(startLine(stored.revision, stored.atMs));
  for (const [key, isInJournal] of inImportOrder(stored)) {
    if (key.isLeased) counts.leased += 1;
    else if (key.expiresAtMs === undefined || key.expiresAtMs > stored.atMs) {
      counts.keys += 1;
      yield keyLine(key, isInJournal);
    }
  }
  yield Buffer.from(endLine(counts.keys));
}

/** Yields the keys in the order that queue-layout.ts describes. */
function* inImportOrder(stored: StoredKeys): Generator<readonly [StoredKey, isInJournal: boolean]> {
  let journal: string | undefined;
  // A journal has a bounded number of keys, but its values may not fit in memory.
  const held: Pick<StoredKey, "key" | "modRevision">[] = [];
  const release = function* () {
    held.sort((a, b) => a.modRevision - b.modRevision);
    for (const { key } of held.splice(0)) yield [stored.get(key), true] as const;
  };
  for (const one of stored.withPrefix("")) {
    const part = queueKeyOf(one.key);
    if (part?.journal !== journal) yield* release();
    journal = part?.journal;
    if (journal !== undefined) held.push({ key: one.key, modRevision: one.modRevision });
    else if (part === undefined || (part.stage === STAGE.data && !isDerived(part)))
      yield [one, false];
  }
  yield* release();
  for (const stage of [STAGE.index, STAGE.wake]) {
    for (const root of QUEUE_ROOTS) {
      for (const one of stored.withPrefix(root)) {
        const part = queueKeyOf(one.key);
        if (part?.stage === stage && !isDerived(part)) yield [one, false];
      }
    }
  }
}

async function* joined(lines: Iterable<Buffer>): AsyncGenerator<Uint8Array> {
  const held: Buffer[] = [];
  let bytes = 0;
  for (const line of lines) {
    held.push(line);
    bytes += line.length;
    if (bytes < chunkBytes) continue;
    yield Buffer.concat(held.splice(0));
    bytes = 0;
    // A sink that never waits must not block an engine in this process.
    await new Promise<void>((resolve) => realTime.setImmediate(resolve));
  }
  if (bytes > 0) yield Buffer.concat(held);
}
