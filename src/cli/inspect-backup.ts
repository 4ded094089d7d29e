import { pointText } from "../member/backup/catalog/choose-backup.ts";
import {
  BACKUP_SEAL_BYTES,
  backupPieces,
  verifyBackup,
  verifySource,
} from "../member/backup/format/backup-file.ts";
import { inspectSnapshot, type SnapshotSummary } from "../member/backup/format/inspect-snapshot.ts";
import type { LatestOptions } from "../member/backup/restore/load-latest.ts";
import { checkRestorable } from "../member/server/backups/restore-latest.ts";
import type { CliIo } from "./cli-io.ts";
import { isEtcdFile } from "./etcd/is-etcd-file.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { progressPrinter } from "./progress.ts";
import { type RestoreCommandOptions, refuseLimit, shownSize } from "./run-snapshot.ts";
import { findBackups, type NamedBackups, type StoredBackupOptions } from "./stored-backups.ts";

export type InspectCommandOptions = StoredBackupOptions &
  Pick<RestoreCommandOptions, "until" | "skipDamaged">;

/** Checks what a restore with the same arguments would read, and describes the result. */
export async function inspectBackup(
  given: string,
  options: InspectCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  if (await isEtcdFile(given)) {
    refuseLimit(options);
    return await (await import("./etcd/etcd-backup.ts")).inspectEtcdBackup(given, options, io);
  }
  const found = await findBackups(given, options, io);
  if (found.kind === "latest") return await inspectLatest(found.latest, options, io);
  refuseLimit(options);
  const { file, checksum, pieces, isEncrypted } = await verified(found);
  const summary = await inspectSnapshot(pieces);
  if (options.json) io.out(`${JSON.stringify(jsonSummary(file, checksum, summary))}\n`);
  else io.out(`${humanSummary(file, checksum, summary, isEncrypted).join("\n")}\n`);
  return EXIT.ok;
}

async function inspectLatest(
  latest: LatestOptions,
  { until, skipDamaged, json }: InspectCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const checked = await checkRestorable({
    ...latest,
    until,
    skipDamaged,
    report: progressPrinter(io),
  });
  const { backup, state, summary, droppedKeys } = checked;
  const { revision, atMs, pieces, backupChecksum } = state;
  const file = latest.target.describe(backup.name);
  if (json) {
    const restore = { revision, atMs, pieces, droppedKeys };
    io.out(`${JSON.stringify({ ...jsonSummary(file, backupChecksum, summary), restore })}\n`);
    return EXIT.ok;
  }
  const lines = [
    ...humanSummary(file, backupChecksum, summary, backup.isEncrypted),
    `restore    ok, with ${pieces} ${pieces === 1 ? "piece" : "pieces"}, up to ${pointText(state)}`,
  ];
  if (droppedKeys > 0)
    lines.push(`dropped    ${droppedKeys} of the keys, which are attached to a lease`);
  io.out(`${lines.join("\n")}\n`);
  return EXIT.ok;
}

async function verified(found: Exclude<NamedBackups, { kind: "latest" }>) {
  if (found.kind === "file") {
    const { bytes, checksum } = await verifyBackup(found.file);
    const pieces = backupPieces(found.file, bytes);
    return { file: found.file, checksum, pieces, isEncrypted: false };
  }
  const { source } = found;
  const { checksum } = await verifySource(source);
  return {
    file: source.name,
    checksum,
    pieces: source.read(),
    isEncrypted: source.isEncrypted ?? false,
  };
}

function jsonSummary(file: string, checksum: string, summary: SnapshotSummary): object {
  const { meta, bytes, records, configuration, store } = summary;
  return {
    file,
    checksum,
    bytes,
    records,
    createdAtMs: meta.createdAtMs,
    authorId: meta.authorId,
    lastIncluded: meta.lastIncluded,
    members: configuration?.members ?? [],
    store: store ?? null,
  };
}

function humanSummary(
  file: string,
  checksum: string,
  summary: SnapshotSummary,
  isEncrypted: boolean,
): readonly string[] {
  const { meta, bytes, records, configuration, store } = summary;
  const { index, term } = meta.lastIncluded;
  const taken = meta.createdAtMs === 0 ? "" : ` on ${new Date(meta.createdAtMs).toISOString()}`;
  const size = `${shownSize(bytes + BACKUP_SEAL_BYTES)}${isEncrypted ? " when decrypted" : ""}`;
  const lines = [
    `file       ${file}, ${size}, ${records} records`,
    `checksum   ok, ${checksum}`,
    `taken      by node ${meta.authorId}${taken}, up to entry ${index} of term ${term}`,
  ];
  if (store !== undefined) {
    const { revision, oldestRevision, keys, events, leases, sessions, users, roles } = store;
    lines.push(`store      revision ${revision}, ${keys} keys, ${shownSize(store.bytes)}`);
    lines.push(`history    from revision ${oldestRevision} on, ${events} changes`);
    if (leases > 0) lines.push(`leases     ${leases}, ${sessions} of them sessions`);
    if (users > 0) lines.push(`users      ${users}, ${roles} roles`);
  }
  for (const { id, address, status } of configuration?.members ?? []) {
    lines.push(`member     node ${id} at ${address}, ${status}`);
  }
  return lines;
}
