import { constants } from "node:os";
import { isEngineError } from "../base/errors.ts";
import { needsLaterWrites } from "../host/export/export-keys.ts";
import {
  type ExportCounts,
  type ExportJob,
  type ExportSink,
  runExport,
} from "../host/export/export-lines.ts";
import { type ImportResult, importKeys } from "../host/export/import-keys.ts";
import { NoBackupError, type RestoreLimit } from "../member/backup/catalog/choose-backup.ts";
import { backupSnapshot } from "../member/backup/restore/backup-snapshot.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { progressPrinter } from "./progress.ts";
import { type RemoteOptions, withAdmin, withClient } from "./remote-options.ts";
import { reportError } from "./report-error.ts";
import { onStopSignal } from "./stop-signals.ts";
import { findBackups, type StoredBackupOptions, warnOfLaterWrites } from "./stored-backups.ts";
import { openStoreDirectory } from "./with-directory.ts";

export interface ExportCommandOptions extends RemoteOptions, StoredBackupOptions {
  readonly output?: string;
  readonly from?: string;
  readonly until?: RestoreLimit;
  readonly skipDamaged?: boolean;
}

export interface ImportCommandOptions extends RemoteOptions {
  readonly keepExisting: boolean;
}

export async function exportCommand(
  prefix: string,
  options: ExportCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const file = options.output === "-" ? undefined : options.output;
  const stop = new AbortController();
  let stoppedCode: ExitCode = EXIT.ok;
  // The temporary directory must be removed first.
  const unlisten = onStopSignal((signal) => {
    stoppedCode = 128 + constants.signals[signal];
    stop.abort();
  });
  const signal = AbortSignal.any([stop.signal, io.ended]);
  const print = progressPrinter(io);
  const job: Omit<ExportJob, "snapshot"> = {
    prefix: Buffer.from(prefix),
    signal,
    onProgress: ({ phase, bytes }) =>
      print({
        step: phase === "reading" ? "reading the store" : "writing the export",
        done: bytes,
      }),
  };
  try {
    const counts = await exportFrom(options, job, file ?? ((chunks) => printAll(chunks, io)), io);
    reportExport(file, counts, options.json, io);
    // A file name in place of the prefix is an easy mistake.
    if (counts.keys === 0 && /\.(?:jsonl?|ndjson)$/.test(prefix))
      io.err(
        `d-engine: no key starts with ${JSON.stringify(prefix)}; to name the file, use --output`,
      );
    return EXIT.ok;
  } catch (error) {
    if (signal.aborted) return stoppedCode;
    if (!(error instanceof NoBackupError)) throw error;
    reportError(error, io, { json: options.json, effect: "reads" });
    return EXIT.negative;
  } finally {
    unlisten();
  }
}

async function exportFrom(
  options: ExportCommandOptions,
  job: Omit<ExportJob, "snapshot">,
  sink: ExportSink,
  io: CliIo,
): Promise<ExportCounts> {
  const { from, until, skipDamaged } = options;
  if (from === undefined) {
    const bounds = job.signal && { signal: job.signal };
    return await withAdmin({ ...options, streams: true }, (admin) =>
      runExport({ ...job, snapshot: () => admin.downloadSnapshot(bounds) }, sink),
    );
  }
  const found = await findBackups(from, options, io);
  if (found.kind !== "latest" && until !== undefined) throw needsLaterWrites("--until");
  const point =
    found.kind === "latest" ? { ...found, latest: { ...found.latest, until, skipDamaged } } : found;
  const counts = await runExport(
    { ...job, snapshot: (scratch) => backupSnapshot(point, scratch) },
    sink,
  );
  if (found.kind !== "latest") await warnOfLaterWrites(from, options, io);
  return counts;
}

async function printAll(chunks: AsyncIterable<Uint8Array>, io: CliIo): Promise<void> {
  for await (const chunk of chunks) {
    io.out(chunk);
    await io.flushed();
  }
}

function reportExport(
  file: string | undefined,
  counts: ExportCounts,
  json: boolean,
  io: CliIo,
): void {
  const { keys, revision, leased } = counts;
  if (file !== undefined && json) return io.out(`${JSON.stringify({ file, ...counts })}\n`);
  if (file !== undefined) io.out(`ok, ${file}: ${keysText(keys)} at revision ${revision}\n`);
  if (leased > 0)
    io.err(`d-engine: left out ${keysText(leased)} with a lease, such as locks and workers`);
}

export async function importCommand(
  file: string,
  options: ImportCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { keepExisting, json, dataDir } = options;
  if (dataDir !== undefined) {
    // An application that starts first may add jobs, and the import would then refuse their queues.
    const howToCreate = `or create an empty store with d-engine start --data-dir ${dataDir}; start your application only after the import`;
    (await openStoreDirectory(dataDir, howToCreate)).close();
  }
  const print = progressPrinter(io);
  let result: ImportResult;
  try {
    result = await withClient({ ...options, streams: true }, (client) =>
      importKeys(client, file === "-" ? io.streamStdin() : file, {
        keepExisting,
        onProgress: ({ phase, bytes, bytesTotal }) =>
          print({
            step: phase === "checking" ? "checking the file" : "importing",
            done: bytes,
            total: bytesTotal,
          }),
      }),
    );
  } catch (error) {
    if (json || !isEngineError(error) || error.outcome !== "unknown") throw error;
    // The usual advice is to check before retrying, which an import does not need.
    io.err(`d-engine: the import is incomplete: ${error.message}`);
    return EXIT.unknown;
  }
  const { written, kept, expired, keptQueues } = result;
  const notes = `${kept > 0 ? `, ${kept} left alone` : ""}${expired > 0 ? `, ${expired} already expired` : ""}`;
  io.out(json ? `${JSON.stringify(result)}\n` : `ok, ${keysText(written)} written${notes}\n`);
  for (const name of json ? [] : keptQueues)
    io.err(`d-engine: the queue ${JSON.stringify(name)} was skipped, because it already has jobs`);
  return EXIT.ok;
}

function keysText(count: number): string {
  return `${count} ${count === 1 ? "key" : "keys"}`;
}
