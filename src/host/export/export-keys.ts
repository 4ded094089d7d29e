import { stat } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { EngineError } from "../../base/errors.ts";
import type { ClusterAdmin } from "../../client/api/admin/cluster-admin.ts";
import {
  checkOf,
  isAnything,
  isBoolean,
  isBytes,
  isFunction,
  isOptions,
  isSignal,
  isText,
} from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { Bytes } from "../../client/api/client-types.ts";
import { toBytes } from "../../client/api/to-bytes.ts";
import type { RestoreLimit } from "../../member/backup/catalog/choose-backup.ts";
import { encryptedSource } from "../../member/backup/format/backup-file.ts";
import { BackupKey } from "../../member/backup/format/backup-key.ts";
import { type BackupPoint, backupSnapshot } from "../../member/backup/restore/backup-snapshot.ts";
import { parseLocation } from "../../member/backup/targets/backup-location.ts";
import { targetOpener } from "../../member/backup/targets/open-target.ts";
import type {
  BackupCredentials,
  BackupCredentialsProvider,
} from "../../member/backup/targets/s3/backup-credentials.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { type ExportSink, runExport } from "./export-lines.ts";

/** A point in your backups that `exportKeys` reads. */
export interface ExportedBackup {
  /** A directory or `s3://bucket/prefix`, as in `backupTo`, or a backup file. */
  readonly from: string;
  /**
   * Leaves out the writes after this time, or after this revision if it is a number.
   * @defaultValue the latest state
   */
  readonly until?: Date | number | undefined;
  /** The start of a store's id, if `from` has the backups of several. */
  readonly cluster?: string | undefined;
  /** Exports as much as is whole if a backup is damaged, with a warning. @defaultValue false */
  readonly skipDamaged?: boolean | undefined;
  /** The engine's setting, for encrypted backups. */
  readonly backupKey?: string | readonly (string | undefined)[];
  /** The engine's setting, for a bucket. */
  readonly backupEndpoint?: string;
  /** The engine's setting, for a bucket. */
  readonly backupRegion?: string;
  /** The engine's setting, for a bucket. */
  readonly backupCredentials?: BackupCredentials | BackupCredentialsProvider | undefined;
}

/** Options for `exportKeys`. */
export interface ExportOptions {
  /** Exports only the keys that start with this. @defaultValue all keys */
  readonly prefix?: Bytes | undefined;
  /**
   * An existing directory for a temporary copy of the keys.
   * @defaultValue the directory of the file, or `os.tmpdir()` for a stream
   */
  readonly temporaryDir?: string | undefined;
  /** Called many times a second, with the bytes that the phase has read or written so far. */
  readonly onProgress?:
    | ((progress: { phase: "reading" | "writing"; bytes: number }) => void)
    | undefined;
  /** Stops the export, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The result of `exportKeys`. */
export interface ExportResult {
  /** The revision of the exported state. */
  readonly revision: number;
  /** The number of exported keys. */
  readonly keys: number;
  /** The number of keys that were left out because they have a lease, such as locks and workers. */
  readonly leased: number;
  /** Doubts about a backup, for example that it has only a state from before `until`. */
  readonly warnings: readonly string[];
}

const hasMethod = (value: unknown, name: string) => typeof Object(value)[name] === "function";

const checkExport = declareCall("exportKeys", {
  source: checkOf("engine.admin, the result of connectAdmin, or { from } for a backup", (value) => {
    return hasMethod(value, "downloadSnapshot") || typeof Object(value).from === "string";
  }),
  output: checkOf("a path or a writable stream", (value) => {
    return typeof value === "string" || hasMethod(value, "write");
  }),
  options: isOptions<ExportOptions>({
    prefix: isBytes,
    temporaryDir: isText,
    onProgress: isFunction,
    signal: isSignal,
  }),
});

const checkBackup = declareCall("exportKeys", {
  source: isOptions<ExportedBackup>({
    from: isText,
    until: checkOf("a valid Date or a revision", (value) => {
      return typeof value !== "string" && Number.isSafeInteger(Number(value)) && Number(value) >= 0;
    }),
    cluster: isText,
    skipDamaged: isBoolean,
    backupKey: isAnything,
    backupEndpoint: isText,
    backupRegion: isText,
    backupCredentials: isAnything,
  }),
});

/**
 * Writes keys, values and end times as JSON Lines, which `importKeys` reads. The export is one
 * consistent state of a running store or of a backup, and its size does not affect the memory needed.
 * It leaves out users, and keys that have a lease. A `ttlMs` becomes the date at which it ends.
 *
 * `output` is a stream, which is ended, or the path of a new file. The file appears only once it is
 * complete, and only its owner can read it.
 *
 * @throws EngineError `INVALID_REQUEST` if the file exists, or the backups lack the point;
 *   `PERMISSION_DENIED` for a remote user without the role root; `DATA_CORRUPTION`; `DISK_FULL`
 * @example
 * const { keys } = await exportKeys(engine.admin, "orders.jsonl", { prefix: "orders/" });
 * await exportKeys({ from: "./backups", until: new Date("2030-01-05T14:30:00Z") }, "before.jsonl");
 */
export async function exportKeys(
  source: ClusterAdmin | ExportedBackup,
  output: string | NodeJS.WritableStream,
  options?: ExportOptions,
): Promise<ExportResult> {
  checkExport({ source, output, options });
  const { prefix = "", signal = new AbortController().signal } = options ?? {};
  const warnings: string[] = [];
  const snapshot = async function* (scratch: string) {
    if ("downloadSnapshot" in source) yield* source.downloadSnapshot({ signal });
    else yield* backupSnapshot(await pointOf(source, signal, warnings), scratch);
  };
  if (!("downloadSnapshot" in source)) checkBackup({ source });
  const sink: ExportSink =
    typeof output === "string" ? output : (chunks) => pipeline(chunks, output, { signal });
  const job = { ...options, snapshot, prefix: toBytes(prefix, "prefix") };
  try {
    return { ...(await runExport(job, sink)), warnings };
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  }
}

async function pointOf(
  backup: ExportedBackup,
  signal: AbortSignal,
  warnings: string[],
): Promise<BackupPoint> {
  const { from, until: given, cluster, skipDamaged, backupKey, ...settings } = backup;
  const until = limitOf(given);
  if ((await stat(from).catch(() => undefined))?.isFile()) {
    if (until !== undefined) throw needsLaterWrites("until");
    const source = await encryptedSource(from, backupKey);
    return source ? { kind: "stored", source } : { kind: "file", file: from };
  }
  const warn = (message: string) => void warnings.push(message);
  const open = targetOpener(settings, { logger: { warn }, clock: nodeClock });
  const target = open(signal, undefined, parseLocation(from, "from"));
  const key = new BackupKey(backupKey);
  return {
    kind: "latest",
    latest: { target, key, until, cluster, skipDamaged, clock: nodeClock, warn },
  };
}

function limitOf(until: Date | number | undefined): RestoreLimit | undefined {
  if (typeof until === "number") return { kind: "revision", revision: until };
  return until ? { kind: "time", atMs: Number(until) } : undefined;
}

/** Returns the error for a point in time with a single backup file. */
export function needsLaterWrites(option: string): EngineError {
  const message = `${option} needs the writes after a backup; name its directory or prefix instead`;
  return new EngineError("INVALID_REQUEST", message);
}
