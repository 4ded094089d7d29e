import { open as openFile, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { EngineError, isEngineError } from "@d-engine/core";
import { nodeClock } from "@d-engine/server";
import {
  type BackupSource,
  type BackupTarget,
  backupSource,
  listBackups,
  parseBackupName,
  parseLocation,
  restorableBackups,
  type StoredBackup,
  startsEncrypted,
  storeChanges,
  targetOpener,
} from "@d-engine/server/internal";
import { resolveCommandConfig } from "../config/load-config.js";
import { mergedValues } from "../config/resolve-config.js";
import type { CliIo } from "./cli-io.js";
import { EXIT, type ExitCode } from "./exit-codes.js";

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
  /** One backup, or those in a directory or under a prefix, newest first. */
  | { readonly kind: "stored"; readonly sources: readonly BackupSource[] };

/** Resolves a file, an object, a directory or a prefix. */
export async function findBackups(
  given: string,
  options: StoredBackupOptions,
  io: CliIo,
): Promise<NamedBackups> {
  if (await isPlainFile(given)) return { kind: "file", file: given };
  const { location, key, open } = settingsOf(given, options, io);
  const name = basename(location.kind === "s3" ? location.prefix : location.path);
  if (
    location.kind === "directory" &&
    (await stat(location.path).catch(() => undefined))?.isFile()
  ) {
    const target = open({ ...location, path: dirname(location.path) });
    const isEncrypted = !(await isPlainFile(location.path));
    return { kind: "stored", sources: [backupSource(target, { name, isEncrypted }, key)] };
  }
  const facts = parseBackupName(name);
  if (location.kind === "s3" && facts !== undefined) {
    const target = open({ ...location, prefix: location.prefix.slice(0, -name.length - 1) });
    return { kind: "stored", sources: [backupSource(target, { name, ...facts }, key)] };
  }
  const target = open(location);
  const backups = restorableBackups(target, await listBackups(target), options.cluster ?? "");
  if (key !== "" && !backups[0]?.isEncrypted) {
    io.err("d-engine: a key is set, but the latest backup is not encrypted");
  }
  return { kind: "stored", sources: backups.map((one) => backupSource(target, one, key)) };
}

/** Calls `use` with the first of `sources`, or with `skipDamaged` the first that is intact. */
export async function withLatest<Result>(
  sources: readonly BackupSource[],
  skipDamaged: boolean,
  io: CliIo,
  use: (source: BackupSource) => Promise<Result>,
): Promise<Result> {
  for (let at = 0; ; at++) {
    try {
      return await use(sources[at]!);
    } catch (error) {
      const older = sources[at + 1];
      if (!isEngineError(error, "DATA_CORRUPTION") || older === undefined) throw error;
      if (!skipDamaged) {
        const message = `${error.message}: add --skip-damaged to try ${older.name}, which lacks the later writes`;
        throw new EngineError("DATA_CORRUPTION", message, { cause: error });
      }
      io.err(`d-engine: skipping a damaged backup: ${error.message}`);
    }
  }
}

/** Prints the backups in a directory or under a prefix, oldest first. */
export async function listStored(
  given: string | undefined,
  options: StoredBackupOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { location, open } = settingsOf(given, options, io);
  const target = open(location);
  const backups = (await listBackups(target)).filter(({ clusterId }) =>
    clusterId.startsWith(options.cluster ?? ""),
  );
  if (options.json) {
    io.out(`${JSON.stringify({ backups: backups.map((one) => jsonBackup(target, one)) })}\n`);
  } else if (backups.length === 0) {
    io.out(`no backups in ${target.describe("")}\n`);
  } else {
    const row = (time: string, cluster: string, revision: string, bytes: string, name: string) =>
      `${time.padEnd(24)}  ${cluster.padEnd(8)}  ${revision.padStart(11)}  ${bytes.padStart(13)}  ${name}\n`;
    io.out(row("TAKEN", "CLUSTER", "REVISION", "BYTES", "NAME"));
    const changes = storeChanges(backups);
    for (const backup of backups) {
      const { atMs, clusterId, revision, bytes, name } = backup;
      if (changes.has(backup)) {
        io.out("-- the revision goes back: another store with the same cluster id begins here\n");
      }
      const time = new Date(atMs).toISOString();
      io.out(row(time, clusterId.slice(0, 8), `${revision}`, bytes.toLocaleString("en-US"), name));
    }
  }
  return EXIT.ok;
}

function jsonBackup(target: BackupTarget, backup: StoredBackup): object {
  const { name, atMs, clusterId, revision, bytes, isEncrypted } = backup;
  return { name, location: target.describe(name), atMs, clusterId, revision, bytes, isEncrypted };
}

function settingsOf(given: string | undefined, { config }: StoredBackupOptions, io: CliIo) {
  const { environment } = io;
  const values = mergedValues(resolveCommandConfig({ config, environment, flags: {} }));
  const { backupTo = "", backupKey: key = "" } = values;
  if (given === undefined && backupTo === "") {
    throw new EngineError(
      "INVALID_REQUEST",
      "no location given; name a directory or s3://bucket/prefix, or set backup.to",
    );
  }
  const location = parseLocation(given ?? backupTo, "the location");
  const { signal } = new AbortController();
  const logger = { warn: (message: string) => io.err(`d-engine: ${message}`) };
  const opener = targetOpener(values, { logger, variables: environment, clock: nodeClock });
  return { location, key, open: (where: typeof location) => opener(signal, undefined, where) };
}

/** Also true for a path that cannot be read, so that the command reports that. */
async function isPlainFile(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return !/^(s3:|[a-z][a-z\d+.-]+:\/\/)/i.test(path);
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
