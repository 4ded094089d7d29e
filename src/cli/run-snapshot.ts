import { EngineError } from "../base/errors.ts";
import {
  NoBackupError,
  pointText,
  type RestoreLimit,
} from "../member/backup/catalog/choose-backup.ts";
import { BACKUP_SEAL_BYTES, verifyPlainBackup } from "../member/backup/format/backup-file.ts";
import { writeNewFile } from "../member/backup/targets/new-file.ts";
import {
  type RestoreDirectoryOptions,
  restoreFile,
  restoreSource,
} from "../member/server/backups/restore-directory.ts";
import { restoreLatestInto } from "../member/server/backups/restore-latest.ts";
import { counting, type OnRestoreProgress } from "../member/server/backups/restore-progress.ts";
import { isClusterPattern } from "../member/server/bootstrap/cluster-pattern.ts";
import { ownNodeId } from "../member/server/bootstrap/own-member.ts";
import { ENGINE_DEFAULTS } from "../member/server/settings/options.ts";
import type { CliIo } from "./cli-io.ts";
import { isEtcdFile } from "./etcd/is-etcd-file.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { progressPrinter } from "./progress.ts";
import { type RemoteOptions, withAdmin } from "./remote-options.ts";
import { reportError } from "./report-error.ts";
import {
  findBackups,
  type NamedBackups,
  type StoredBackupOptions,
  warnOfLaterWrites,
} from "./stored-backups.ts";

export interface SaveCommandOptions extends RemoteOptions {
  readonly consistency: "linearizable" | "eventual";
}

export interface RestoreCommandOptions extends StoredBackupOptions {
  readonly dataDir: string;
  readonly nodeId?: number | "auto" | undefined;
  readonly initialCluster?: string;
  readonly clusterToken?: string;
  readonly until?: RestoreLimit;
  readonly skipDamaged?: boolean;
}

/** Saves a backup of the cluster. See `writeNewFile` for the guarantees on failure. */
export async function saveBackup(
  file: string,
  options: SaveCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { consistency } = options;
  const print = progressPrinter(io);
  const saved = (done: number) => print({ step: "saving the backup", done });
  const verify = (path: string) =>
    verifyPlainBackup(path, (done, total) => print({ step: "verifying the backup", done, total }));
  const { bytes, checksum } = await withAdmin(options, (admin) =>
    writeNewFile(file, counting(admin.downloadSnapshot({ consistency }), saved), verify),
  );
  const facts = { file, bytes, checksum };
  const size = shownSize(bytes + BACKUP_SEAL_BYTES);
  io.out(options.json ? `${JSON.stringify(facts)}\n` : `ok, ${file}: ${size}, checksum ok\n`);
  if (io.environment.D_ENGINE__BACKUP__KEY) {
    io.err(
      `d-engine: ${file} is not encrypted: D_ENGINE__BACKUP__KEY applies only to scheduled backups`,
    );
  }
  return EXIT.ok;
}

export async function restore(
  given: string,
  options: RestoreCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  if (await isEtcdFile(given)) {
    refuseLimit(options);
    return await (await import("./etcd/etcd-backup.ts")).restoreEtcdBackup(given, options, io);
  }
  const { initialCluster, clusterToken, json } = options;
  const member = {
    dataDir: options.dataDir,
    nodeId: options.nodeId,
    clusterToken,
    initialCluster: initialCluster ?? {
      [ownNodeId({ nodeId: options.nodeId })]: ENGINE_DEFAULTS.address,
    },
  };
  const found = await findBackups(given, options, io);
  let restored: Awaited<ReturnType<typeof restoreFound>>;
  try {
    restored = await restoreFound(found, member, options, progressPrinter(io));
  } catch (error) {
    if (!(error instanceof NoBackupError)) throw error;
    reportError(error, io, { json, effect: "reads" });
    return EXIT.negative;
  }
  const { identity, dataDir, backup, droppedKeys, point } = restored;
  const { clusterId, bootstrap, nodeId } = identity;
  const ids = bootstrap.members.map(({ id }) => id);
  if (json) {
    io.out(
      `${JSON.stringify({ dataDir, nodeId, clusterId, members: ids, backup, droppedKeys, ...point })}\n`,
    );
  } else {
    const own = bootstrap.members.find(({ id }) => id === nodeId)?.address;
    const others = ids.filter((id) => id !== nodeId);
    if (backup !== undefined) io.out(`restored ${backup}\n`);
    if (point !== undefined) io.out(`with the writes up to ${pointText(point)}\n`);
    io.out(`ok, ${dataDir} is node ${nodeId} of the new cluster ${clusterId}\n`);
    if (droppedKeys) io.out(`keys dropped because they are attached to a lease: ${droppedKeys}\n`);
    if (others.length === 0) {
      io.out("your application can open it now; or, to run it as a server,\n");
    } else {
      io.out(
        `now restore the same file for node ${others.join(", ")}, before you start any of them\n`,
      );
    }
    const way = isClusterPattern(initialCluster)
      ? `--initial-cluster "${initialCluster}"`
      : `--listen ${own}`;
    io.out(`start it with: d-engine start --data-dir ${options.dataDir} ${way}\n`);
    if (found.kind === "latest") {
      io.out("if the original store is still in use, give this copy another backupTo, or none\n");
    }
  }
  if (found.kind !== "latest") await warnOfLaterWrites(given, options, io);
  return EXIT.ok;
}

async function restoreFound(
  found: NamedBackups,
  member: Omit<RestoreDirectoryOptions, "file">,
  { until, skipDamaged }: RestoreCommandOptions,
  report: OnRestoreProgress,
) {
  if (found.kind === "latest") {
    const restored = await restoreLatestInto(member, {
      ...found.latest,
      until,
      skipDamaged,
      report,
    });
    const { revision, atMs, pieces } = restored;
    return { ...restored, point: { revision, atMs, pieces } };
  }
  refuseLimit({ until });
  if (found.kind === "stored") {
    const restored = await restoreSource(found.source, member, report);
    return { ...restored, backup: found.source.name, point: undefined };
  }
  const restored = await restoreFile({ ...member, file: found.file }, report);
  return { ...restored, backup: undefined, point: undefined };
}

export function refuseLimit({ until }: { readonly until?: RestoreLimit | undefined }): void {
  if (until === undefined) return;
  const message = "--until needs the writes after a backup; name its directory or prefix instead";
  throw new EngineError("INVALID_REQUEST", message);
}

export function shownSize(bytes: number): string {
  return `${bytes.toLocaleString("en-US")} bytes`;
}
