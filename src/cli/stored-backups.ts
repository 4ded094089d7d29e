import { open as openFile, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { EngineError, isEngineError } from "../base/errors.ts";
import { resolveCommandConfig } from "../host/config/load-config.ts";
import { mergedValues } from "../host/config/resolve-config.ts";
import type { BackupSource } from "../member/backup/format/backup-file.ts";
import { BackupKey } from "../member/backup/format/backup-key.ts";
import { parseName } from "../member/backup/format/backup-name.ts";
import { startsEncrypted } from "../member/backup/format/encryption.ts";
import { laterWrites } from "../member/backup/restore/later-writes.ts";
import type { LatestOptions } from "../member/backup/restore/load-latest.ts";
import { bucketMistake, parseLocation } from "../member/backup/targets/backup-location.ts";
import { backupSource } from "../member/backup/targets/backup-source.ts";
import { targetOpener } from "../member/backup/targets/open-target.ts";
import { pathMistake } from "../platform/user-files/typed-path.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";
import type { CliIo } from "./cli-io.ts";

type BackupLocation = ReturnType<typeof parseLocation>;

export interface StoredBackupOptions {
  /** A configuration file with a `[backup]` section. */
  readonly config?: string;
  /** The start of a cluster id. */
  readonly cluster?: string;
  readonly json: boolean;
}

/** The backups that a command line argument names. */
export type NamedBackups =
  /** An unencrypted file, which needs no settings. */
  | { readonly kind: "file"; readonly file: string }
  /** An encrypted file, or one object in a bucket. */
  | { readonly kind: "stored"; readonly source: BackupSource }
  /** A directory or prefix, which stands for its latest state. */
  | { readonly kind: "latest"; readonly latest: LatestOptions };

/** Resolves a file, an object, a directory or a prefix. */
export async function findBackups(
  given: string,
  options: StoredBackupOptions,
  io: CliIo,
): Promise<NamedBackups> {
  if (await isPlainFile(given)) return { kind: "file", file: given };
  const { location, key, open, warn } = settingsOf(given, options, io);
  const name = basename(location.kind === "s3" ? location.prefix : location.path);
  if (
    location.kind === "directory" &&
    (await stat(location.path).catch(() => undefined))?.isFile()
  ) {
    const target = open(parentOf(location, name));
    const isEncrypted = !(await isPlainFile(location.path));
    return { kind: "stored", source: backupSource(target, { name, isEncrypted }, key, true) };
  }
  const object = parseName(name);
  if (location.kind === "s3" && object?.kind === "backup") {
    const target = open(parentOf(location, name));
    return { kind: "stored", source: backupSource(target, object, key, true) };
  }
  const { cluster } = options;
  return {
    kind: "latest",
    latest: { target: open(location), key, cluster, clock: nodeClock, warn },
  };
}

/** Warns if `given` names one backup of a directory or prefix that has later writes. */
export async function warnOfLaterWrites(
  given: string,
  options: StoredBackupOptions,
  io: CliIo,
): Promise<void> {
  const backup = parseName(basename(given));
  if (backup?.kind !== "backup") return;
  try {
    const { location, open } = settingsOf(given, options, io);
    const warning = await laterWrites(open(parentOf(location, backup.name)), backup);
    if (warning !== undefined) io.err(`d-engine: ${warning}`);
  } catch (error) {
    // The restore has succeeded, and needs no permission to list.
    if (!isEngineError(error)) throw error;
    io.err(`d-engine: cannot check for writes after this backup: ${error.message}`);
  }
}

/** Returns the directory or prefix that contains `location`, whose last part is `name`. */
function parentOf(location: BackupLocation, name: string): BackupLocation {
  return location.kind === "directory"
    ? { ...location, path: dirname(location.path) }
    : { ...location, prefix: location.prefix.slice(0, -name.length - 1) };
}

/** Reads the settings of backups. `given` replaces `backup.to`. */
export function settingsOf(given: string | undefined, { config }: StoredBackupOptions, io: CliIo) {
  const { environment } = io;
  const values = mergedValues(resolveCommandConfig({ config, environment, flags: {} }));
  const { backupTo = "", backupKey = "" } = values;
  if (given === undefined && backupTo === "") {
    throw new EngineError(
      "INVALID_REQUEST",
      "no location given; name a directory or s3://bucket/prefix, or set backup.to",
    );
  }
  const location = parseLocation(given ?? backupTo, "the location");
  const { signal } = new AbortController();
  const warn = (message: string) => io.err(`d-engine: ${message}`);
  const mistake = bucketMistake(location);
  if (mistake !== undefined) warn(`the location ${mistake.problem}, and is taken literally`);
  const opener = targetOpener(values, {
    logger: { warn },
    variables: environment,
    clock: nodeClock,
  });
  const open = (where: typeof location) => opener(signal, undefined, where);
  return { location, key: new BackupKey(backupKey), open, warn };
}

/** Also true for a path that cannot be read, so that the command reports that. */
async function isPlainFile(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return !/^(s3:|[a-z][a-z\d+.-]+:\/\/)/i.test(path) && !pathMistake(path);
  if (!found.isFile()) return !found.isDirectory();
  const file = await openFile(path).catch(() => undefined);
  if (file === undefined) return true;
  try {
    const { buffer } = await file.read(Buffer.alloc(8), 0, 8, 0);
    return !startsEncrypted(buffer);
  } finally {
    await file.close();
  }
}
