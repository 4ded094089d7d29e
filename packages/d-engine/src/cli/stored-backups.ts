import { open as openFile, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { EngineError } from "@d-engine/core";
import { nodeClock } from "@d-engine/server";
import {
  BackupKey,
  type BackupSource,
  backupSource,
  type LatestOptions,
  parseLocation,
  parseName,
  startsEncrypted,
  targetOpener,
} from "@d-engine/server/internal";
import { resolveCommandConfig } from "../config/load-config.js";
import { mergedValues } from "../config/resolve-config.js";
import type { CliIo } from "./cli-io.js";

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
    const target = open({ ...location, path: dirname(location.path) });
    const isEncrypted = !(await isPlainFile(location.path));
    return { kind: "stored", source: backupSource(target, { name, isEncrypted }, key, true) };
  }
  const object = parseName(name);
  if (location.kind === "s3" && object?.kind === "backup") {
    const target = open({ ...location, prefix: location.prefix.slice(0, -name.length - 1) });
    return { kind: "stored", source: backupSource(target, object, key, true) };
  }
  const { cluster } = options;
  return {
    kind: "latest",
    latest: { target: open(location), key, cluster, clock: nodeClock, warn },
  };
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
